// Starts a Valkey that stores nothing.
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { freePorts } from '../support/connections/ports.ts'
import { RedisClient } from '../support/connections/redis-client.ts'
import { eventually } from '../support/eventually.ts'

export async function startValkey(...options: string[]) {
  const port = (await freePorts(1))[0]!
  const child = spawn(
    'valkey-server',
    ['--port', String(port), '--bind', '127.0.0.1', '--save', '', '--locale-collate', 'C', ...options],
    {
      stdio: 'ignore',
    },
  )
  await once(child, 'spawn')
  ;(await eventually('Valkey has started', () => RedisClient.open(port))).close()
  return { port, child }
}
