// The backend of a fleet of smart meters. Each meter has its own API key, and runs meter.ts.
//   node examples/fleet/backend.ts provision m1 m2 >> keys.txt
//   node examples/fleet/backend.ts readings m1
//   node examples/fleet/backend.ts disconnect m1
//   node examples/fleet/backend.ts online m1 m2
//   node examples/fleet/backend.ts revoke m1
import { connect } from 'insi-client'

const { INSI_URL = 'http://localhost:8080', INSI_API_KEY = '' } = process.env
const insi = connect(INSI_URL.split(','), INSI_API_KEY)

const actions: Record<string, (meter: string) => Promise<void>> = {
  /** Refuses a meter that has an API key. If you do not have that key, for example after an interruption, revoke the meter first. */
  async provision(meter) {
    const allow = [
      // It cannot read, change or delete a reading, not even its own.
      { permissions: ['append'], keyPrefixes: [`meter:${meter}:`], maxValueBytes: 256 },
      { permissions: ['subscribe'], topics: [`commands.${meter}`] },
      { permissions: ['publish'], topics: [`acks.${meter}`], maxValueBytes: 256 },
    ] as const
    const { key } = await insi.keys.create(`meter ${meter}`, { allow, requestsPerSecond: 20 }, { ifAbsent: true })
    console.log(meter, key)
  },

  async readings(meter) {
    const entries = await insi.redis(['XRANGE', `meter:${meter}:readings`, '-', '+'])
    for (const [id, fields] of entries) console.log(meter, id, ...fields)
  },

  /** Sends a command, and waits until the meter acknowledges it. */
  async disconnect(meter) {
    const id = crypto.randomUUID()
    const acks = await insi.events.subscribe(`acks.${meter}`, { signal: AbortSignal.timeout(30_000) })
    await insi.events.publish(`commands.${meter}`, { id, relay: 'off' })
    for await (const { data } of acks) if (data === id) return console.log(meter, 'has acknowledged')
    throw new Error(`${meter} has not acknowledged`)
  },

  /** A meter is online while it listens for commands, on any node. */
  async online(meter) {
    const [, count] = (await insi.redis(['PUBSUB', 'NUMSUB', `commands.${meter}`])) as [string, number]
    console.log(meter, count > 0 ? 'online' : 'offline')
  },

  /** Deleting by name also ends the API keys that a rotation has made. Their connections are closed. */
  revoke: (meter) => insi.keys.delete(`meter ${meter}`),
}

const [name = '', ...meters] = process.argv.slice(2)
const action = actions[name]
if (action === undefined) throw new Error(`Choose one of: ${Object.keys(actions).join(', ')}`)
// With `*` or `:` in its name, a meter would get the rights of others.
if (!meters.every((meter) => /^[\w-]+$/.test(meter))) throw new Error('A name can have letters, digits, - and _')
// After an error, the other calls still finish, so that every new API key is printed.
for (const [at, result] of (await Promise.allSettled(meters.map(action))).entries()) {
  if (result.status === 'fulfilled') continue
  console.error(meters[at], String(result.reason))
  process.exitCode = 1
}
insi.close()
