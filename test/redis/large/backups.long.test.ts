// A backup gets its moment between large commands, whatever tenants do.
import { request } from 'node:http'
import { StateMachine } from '../../../src/state/state-machine.ts'
import { eventually } from '../../support/eventually.ts'
import { replaceMethod } from '../../sim/replace-method.ts'
import { ROOT_KEY } from '../../support/nodes/http-node.ts'
import type { RedisNode } from '../../support/nodes/redis-node.ts'
import { startSteeredNode } from '../../support/nodes/steered-node.ts'
import type { Steering } from '../../support/nodes/steered-node.ts'

const PATH = '/db/api/v1/cluster/backup'
const KEY_COUNT = 5_000
const SCRIPT = `redis.call('SELECT', 1) redis.call('SET', 'page', ARGV[1]) redis.call('SELECT', 0)
  for i = 1, ${KEY_COUNT} do redis.call('SET', 'k' .. i, ARGV[1]) end`

let node: RedisNode
let steering: Steering
beforeAll(async () => ({ node, steering } = await startSteeredNode()))
afterAll(() => node.stop())

const write = async (value: string) => (await node.connect()).send('EVAL', SCRIPT, 0, value)
const countIn = (text: string, value: string): number => text.split(value).length - 1

/** Resolves when a large commit is half applied. It stays so until `end` is called. */
async function halfApplied(value: string): Promise<{ end: () => Promise<unknown> }> {
  const { proposer } = node.http.services
  const submit = proposer.submit.bind(proposer)
  const [reached, release] = [Promise.withResolvers<void>(), Promise.withResolvers<void>()]
  proposer.submit = async (command, isWanted) => {
    const result = await submit(command, isWanted)
    if (command.type !== 'commit.step' || command.space !== 'value') return result
    proposer.submit = submit
    reached.resolve()
    return release.promise.then(() => result)
  }
  const writing = write(value)
  await reached.promise
  return { end: () => (release.resolve(), writing) }
}

const untilWaiting = () => eventually('the backup waits', () => node.http.services.largeCommits.isHeldBack || undefined)

function begin() {
  const sent = request({
    port: node.http.port('private'),
    path: PATH,
    headers: { authorization: `Bearer ${ROOT_KEY}` },
  })
  const state = { sent, status: undefined as number | undefined }
  const text = new Promise<string>((resolve) =>
    sent.on('response', (response) => {
      state.status = response.statusCode
      response.toArray().then(
        (chunks) => resolve(Buffer.concat(chunks).toString('latin1')),
        () => {},
      )
    }),
  )
  sent.on('error', () => {}).end()
  return Object.assign(state, { text })
}

test('it does not wait for a script that has locked both spaces', async () => {
  const [reached, release] = [Promise.withResolvers<void>(), Promise.withResolvers<void>()]
  steering.afterBatch = ({ batchLimits }) => (batchLimits.isLarge ? (reached.resolve(), release.promise) : undefined)
  const writing = write('<running>')
  await reached.promise

  const backup = begin()
  expect([countIn(await backup.text, '<running>'), backup.status]).toEqual([0, 200])
  release.resolve()
  await writing
})

test('it waits for a commit that is half applied, tells its client so, and lets no other one begin', async () => {
  const first = await halfApplied('<first>')
  const backup = begin()
  await untilWaiting()
  steering.clock.skip(8_000)
  await eventually('the status has arrived', () => backup.status)
  let largeCount = 0
  steering.afterBatch = ({ batchLimits }) => void (largeCount += Number(batchLimits.isLarge))
  const { largeCommits } = node.http.services
  const asked = Promise.withResolvers<void>()
  // The backup keeps asking for this, but a slow machine could be late.
  Object.defineProperty(largeCommits, 'isHeldBack', { configurable: true, get: () => (asked.resolve(), true) })
  const second = write('<second>')
  await asked.promise
  await first.end()

  expect([countIn(await backup.text, '<first>'), largeCount]).toEqual([KEY_COUNT + 1, 0])
  Reflect.deleteProperty(largeCommits, 'isHeldBack')
  expect(await second).toBeNull()
})

test('a request whose client has gone frees its place at once', async () => {
  const commit = await halfApplied('<value>')
  const abandoned = begin()
  await untilWaiting()
  abandoned.sent.destroy()

  const next = await eventually('another one is accepted', async () => {
    const backup = begin()
    await eventually('it has a status', () => (steering.clock.skip(1_000), backup.status))
    return backup.status === 200 ? backup : undefined
  })
  await commit.end()
  expect(countIn(await next.text, '<value>')).toBe(KEY_COUNT + 1)
})

test('it sends its status while a slow disk keeps it from beginning', async () => {
  const [reached, release] = [Promise.withResolvers<void>(), Promise.withResolvers<void>()]
  const undo = replaceMethod(StateMachine.prototype, 'openSnapshot', (open) => {
    return async function slow(this: StateMachine, ...args) {
      reached.resolve()
      await release.promise
      return open.apply(this, args)
    }
  })
  const backup = begin()
  await reached.promise
  undo()
  steering.clock.skip(8_000)
  expect(await eventually('the status has arrived', () => backup.status)).toBe(200)
  release.resolve()
  expect(await backup.text).toContain('INSISNAP')
})
