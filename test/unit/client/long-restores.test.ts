// The restore of a tenant can take any time while the node reads the backup.
import { setImmediate as turn } from 'node:timers/promises'
import { systemClock } from '../../../src/base/clock.ts'
import { Cluster } from '../../../src/client/cluster.ts'
import { FetchTransport } from '../../../src/client/transport/fetch-transport.ts'
import { HttpClient } from '../../../src/client/transport/http.ts'
import { NodeTransport } from '../../../src/client/transport/node-transport.ts'
import { eventually } from '../../support/eventually.ts'
import { VirtualClock } from '../../support/virtual-clock.ts'
import { ScriptedServer, apiError } from './scripted-server.ts'

const HOUR_MS = 3_600_000

function slowBackup(clock: VirtualClock) {
  async function* stream(): AsyncGenerator<Uint8Array> {
    for (const digit of '12345') {
      yield Buffer.from(digit)
      await turn()
      clock.advance(HOUR_MS)
    }
  }
  return { size: null, stream }
}

test('a restore only times out when it makes no progress', async () => {
  const server = await ScriptedServer.start(() => 'hang')
  const clock = new VirtualClock()
  const transport = new NodeTransport({ clock, connectTimeoutMs: 100 * HOUR_MS })
  const http = new HttpClient({
    endpoints: [{ publicUrl: server.url }],
    apiKey: 'insi_key',
    clock: systemClock,
    transport,
  })
  const outcome = new Cluster(http).restoreEntity('shop', slowBackup(clock)).catch((error: unknown) => error)

  expect(await eventually('the backup has arrived', () => server.requests[0]?.body as number | undefined)).toBe(12_345)
  clock.advance(2 * HOUR_MS)
  expect(await outcome).toMatchObject({ code: 'OUTCOME_UNKNOWN' })
  transport.close()
  await server.stop()
})

test('a restore with fetch can take any time', async () => {
  const server = await ScriptedServer.start(() => apiError('BACKUP_UNUSABLE'))
  const clock = new VirtualClock()
  const transport = new FetchTransport(clock)
  const endpoints = [{ publicUrl: server.url }]
  const http = new HttpClient({ endpoints, apiKey: 'insi_key', clock: systemClock, transport })
  const outcome = await new Cluster(http).restoreEntity('shop', slowBackup(clock)).catch((error: unknown) => error)
  expect([outcome, server.requests[0]?.body]).toMatchObject([{ code: 'BACKUP_UNUSABLE' }, 12_345])
  transport.close()
  await server.stop()
})
