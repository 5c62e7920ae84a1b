// The code in docs/TOKENS.md, and a check of the tokens that it signs.
import { readFileSync } from 'node:fs'
import path from 'node:path'
import { connect } from '../../../src/client/client.ts'
import { RedisNode } from '../nodes/redis-node.ts'

const PAGE = readFileSync(path.join(import.meta.dirname, '../../../docs/TOKENS.md'), 'utf8')

export const tokenExample = (language: 'js' | 'python'): string =>
  PAGE.split(`\`\`\`${language}\n`)[1]?.split('```')[0] ?? ''

export async function expectOnlyOwnJob(tokenFor: (user: string, apiKey: string) => string): Promise<void> {
  const node = await RedisNode.start()
  const key = await node.http.createKey()
  const insi = connect(`http://127.0.0.1:${node.http.port('public')}`, key)
  try {
    const users = ['ann', 'anna', '*']
    await (await node.connect(key)).sendAll(users.map((user) => ['HSET', `job:${user}`, 'owner', user]))
    for (const user of users) {
      const token = tokenFor(user, key)
      const page = insi.withKey(token)
      const jobOf = async (owner: string): Promise<unknown> => {
        for await (const job of page.live(['HGETALL', `job:${owner}`])) return job
        return undefined
      }
      expect(await jobOf(user)).toEqual({ owner: user })
      if (user !== '*') (await page.events.subscribe(`user:${user}`)).close()
      for (const other of users.filter((one) => one !== user))
        await expect(jobOf(other)).rejects.toThrow('can only use')
      for (const topic of ['user:*', 'user:bob'])
        await expect(page.events.subscribe(topic)).rejects.toThrow(user === '*' ? 'allows nothing' : 'can only use')
      await expect(page.values.delete(`job:${user}`)).rejects.toMatchObject({ code: 'PERMISSION_DENIED' })
    }
  } finally {
    insi.close()
    await node.stop()
  }
}
