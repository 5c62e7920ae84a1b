// Runs the examples in the help of commands that read or write files in a shell, as a reader would.
import { execFile } from 'node:child_process'
import { chmod, mkdtemp, rm, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import path from 'node:path'
import { promisify } from 'node:util'
import { nameOf } from '../../../src/cli/command.ts'
import { COMMANDS } from '../../../src/cli/commands.ts'
import { HttpNode } from '../../support/nodes/http-node.ts'
import { INSIC, PROGRAM_ENVIRONMENT } from '../../support/programs.ts'
import { RedisServer } from '../../support/redis-server.ts'

/** In this order, because some examples need the results of others. */
const TRIED = [
  'set',
  'get',
  'bump',
  'export',
  'import',
  'cache set',
  'cache get',
  'cache export',
  'cache import',
  'context add',
  'context use',
  'context list',
  'context remove',
]

const redis = new RedisServer()
let redisPort: number
let node: HttpNode
let folder: string
beforeAll(async () => {
  node = await HttpNode.start()
  for (const name of ['user:1', 'team:1']) redis.keys.set(name, { value: 'a' })
  redisPort = await redis.start()
  folder = await mkdtemp(path.join(tmpdir(), 'insic-'))
  await writeFile(path.join(folder, 'insic'), `#!/bin/sh\nexec '${process.execPath}' '${INSIC}' "$@"\n`)
  await chmod(path.join(folder, 'insic'), 0o755)
  for (const file of ['avatar.png', 'config.json', 'key.txt']) await writeFile(path.join(folder, file), 'content')
})
afterAll(async () => {
  await node.stop()
  await redis.stop()
  await rm(folder, { recursive: true })
})

test.each(TRIED)('the examples of insic %s work', async (name) => {
  const command = COMMANDS.find((candidate) => nameOf(candidate) === name)
  const env = {
    ...PROGRAM_ENVIRONMENT,
    PATH: `${folder}:${PROGRAM_ENVIRONMENT.PATH}`,
    HOME: folder,
    INSI_PUBLIC_ADDRESS: `127.0.0.1:${node.port('public')}`,
    INSI_API_KEY: (key ??= await node.createKey()),
  }
  const lines = Object.keys(command?.examples ?? {})
  expect(lines.length).toBeGreaterThan(0)
  for (const line of lines) {
    const ownLine = line.replace('redis://localhost', `redis://127.0.0.1:${redisPort}`)
    const running = promisify(execFile)('sh', ['-ec', ownLine], { cwd: folder, env })
    running.child.stdin?.end('insi_key\n')
    await running
  }
})
let key: string | undefined
