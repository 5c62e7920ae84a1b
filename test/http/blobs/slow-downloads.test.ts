// Downloads that show no progress for a long time, on a clock that the test controls.
import { once } from 'node:events'
import http from 'node:http'
import { buffer } from 'node:stream/consumers'
import { ANSWER_TIMEOUT_MS, DOWNLOAD_STALL_MS_MAX } from '../../../src/contract/limits.ts'
import { eventually } from '../../support/eventually.ts'
import { HttpNode } from '../../support/nodes/http-node.ts'
import { VirtualClock } from '../../support/virtual-clock.ts'

/** More than the buffers of a connection can hold. */
const SIZE_BYTES = 24 * 1024 * 1024

let clock: VirtualClock
let node: HttpNode
afterEach(() => ticking(node.stop()))

async function start(config = ''): Promise<void> {
  clock = new VirtualClock()
  node = await HttpNode.start({ clock, config })
}

/** Lets the node's timers run while `work` needs them. */
async function ticking<Result>(work: Promise<Result>): Promise<Result> {
  const timer = setInterval(() => clock.advance(10), 1)
  return work.finally(() => clearInterval(timer))
}

async function tenantWithFile(name: string): Promise<string> {
  const token = await ticking(node.createKey(name))
  await ticking(node.call('public', '/db/api/v1/blob/set?key=firmware', { token, body: Buffer.alloc(SIZE_BYTES) }))
  return token
}

/** Resolves once the node cannot send more. `isCut` is about the node's side, because a client that does not read notices nothing. */
async function stalled(token: string, headers: http.OutgoingHttpHeaders = {}) {
  const served = once(node.listeners.public.server, 'request') as Promise<[http.IncomingMessage]>
  const path = '/db/api/v1/blob/get?key=firmware'
  const request = http.get({
    port: node.port('public'),
    path,
    headers: { Authorization: token, ...headers },
    agent: false,
  })
  const [response] = (await ticking(once(request, 'response'))) as [http.IncomingMessage]
  const [{ socket }] = await served
  await ticking(eventually('the buffers are full', () => socket.writableLength > 0 || undefined))
  return { response: response.on('error', () => {}), isCut: () => socket.destroyed }
}

/** The system can still take some bytes at first, which restarts the timeout. */
const untilCut = (download: { isCut: () => boolean }, stepMs: number) =>
  eventually('the download is cut', () => (clock.advance(stepMs), download.isCut() || undefined))

test('a download can stall for almost 30 minutes, but not for longer', async () => {
  await start()
  const token = await tenantWithFile('fleet')
  const [whole, range, left] = [await stalled(token), await stalled(token, { Range: 'bytes=1-' }), await stalled(token)]
  clock.advance(DOWNLOAD_STALL_MS_MAX - ANSWER_TIMEOUT_MS)
  expect([whole, range, left].map(({ isCut }) => isCut())).toEqual([false, false, false])
  // Together, because the clock keeps running for one that has to wait.
  const bodies = await ticking(Promise.all([buffer(whole.response), buffer(range.response)]))
  expect(bodies.map(({ length }) => length)).toEqual([SIZE_BYTES, SIZE_BYTES - 1])
  await untilCut(left, DOWNLOAD_STALL_MS_MAX / 10)
})

test('a stalled download ends as soon as its API key is deleted', async () => {
  await start()
  const token = await tenantWithFile('fleet')
  const call = (route: string, body: object) => ticking(node.call('public', `/db/api/v1/${route}`, { token, body }))
  const { alias } = (await call('alias/set', {})).json() as { readonly alias: string }
  const [revoked, other] = [await stalled(alias), await stalled(token)]
  await call('alias/delete', { alias })
  clock.advance(1_000)
  expect([revoked.isCut(), other.isCut()]).toEqual([true, false])
  other.response.destroy()
})

test('if connections run out, the tenant with the most stalled downloads loses some', async () => {
  await start('limits: { connectionsMax: 10 }')
  const [quiet, fleet] = [await tenantWithFile('quiet'), await tenantWithFile('fleet')]
  const few = await stalled(quiet)
  const many: (typeof few)[] = []
  for (let count = 0; count < 8; count += 1) many.push(await stalled(fleet))
  await eventually('idle connections have made room', () => {
    clock.advance(250)
    return node.listeners.public.connectionCount === 9 || undefined
  })
  clock.advance(2 * ANSWER_TIMEOUT_MS)
  expect([few, ...many].filter(({ isCut }) => isCut())).toEqual([])
  many.push(await stalled(fleet))
  await untilCut({ isCut: () => many.some(({ isCut }) => isCut()) }, 250)
  expect([few.isCut(), many.filter(({ isCut }) => isCut()).length]).toEqual([false, 1])
  for (const { response } of [few, ...many]) response.destroy()
})
