// What the client does when a connection stops answering without being closed.
import { connect } from '../../../../src/client/client.ts'
import { useSteadyTime } from '../../../support/steady-time.ts'
import { ScriptedServer, apiError, inTurn, json } from '../scripted-server.ts'

useSteadyTime()

const REPLY = json([{ result: 'v' }])
const realFetch = fetch
let server: ScriptedServer
beforeEach(async () => {
  server = await ScriptedServer.start()
})
afterEach(async () => {
  globalThis.fetch = realFetch
  await server.stop()
})

test('a Redis command that only reads is repeated', async () => {
  server.script = inTurn('drop', REPLY)
  expect(await connect(server.url, 'key').redis(['get', 'k'])).toBe('v')
})

test.each([
  ['may write', 'INCR', 'drop'],
  ['has too large a reply', 'GET', apiError('OUTCOME_UNKNOWN')],
] as const)('a pipeline that %s is not repeated', async (_what, name, answer) => {
  server.script = inTurn(answer, REPLY)
  const replies = connect(server.url, 'key').redis(['GET', name].map((one) => [one, 'k']))
  await expect(replies).rejects.toMatchObject({ code: 'OUTCOME_UNKNOWN' })
})

test('after a timeout, calls do not wait for the other dead connections in the pool', async () => {
  const insi = connect(server.url, 'key', { batching: false, retry: { roundsMax: 1 } })
  const many = () => Promise.all(Array.from({ length: 8 }, () => insi.redis(['INCR', 'k'])))
  const old = new Set<unknown>()
  server.script = () => (response) => {
    old.add(response.socket)
    response.end(REPLY.text)
  }
  await many()
  await new Promise(setImmediate)
  server.script = () => (response) => old.has(response.socket) || response.end(REPLY.text)

  await expect(insi.redis(['INCR', 'k'], { timeoutMs: 50 })).rejects.toMatchObject({ code: 'OUTCOME_UNKNOWN' })

  expect(await many()).toHaveLength(8)
})

test.each([
  [{ code: 'ERR_SSL_PACKET_LENGTH_TOO_LONG' }, 'UNREACHABLE'],
  [{ code: 'EHOSTUNREACH', syscall: 'connect' }, 'UNREACHABLE'],
  [{ code: 'EHOSTUNREACH', syscall: 'read' }, 'OUTCOME_UNKNOWN'],
])('if fetch fails with %j, a write ends with %s', async (facts, code) => {
  globalThis.fetch = () => Promise.reject(new TypeError('', { cause: Object.assign(new Error('x'), facts) }))
  const insi = connect(server.url, 'key', { retry: { roundsMax: 1 } })
  await expect(insi.redis(['INCR', 'k'])).rejects.toMatchObject({ code })
})
