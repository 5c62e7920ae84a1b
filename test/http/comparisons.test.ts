// Transactions that compare numbers, over HTTP, in the client and in insic.
import { connect } from '../../src/client/index.ts'
import type { Comparison, InsiClient } from '../../src/client/index.ts'
import { PREVIOUS_RELEASE } from '../../src/config/previous-release.ts'
import { COMMAND_VERSION } from '../../src/state/commands/command-codec.ts'
import { HttpNode } from '../support/nodes/http-node.ts'
import { run } from '../unit/cli/run.ts'

const [MIN, MAX] = [-(2n ** 63n), 2n ** 63n - 1n]

let node: HttpNode
let token: string
let insi: InsiClient
const url = (): string => `http://127.0.0.1:${node.port('public')}`
beforeAll(async () => {
  node = await HttpNode.start()
})
afterAll(() => node.stop())
beforeEach(async () => {
  token = await node.createKey()
  insi = connect(url(), token)
  node.replicator.announce(COMMAND_VERSION)
})
afterEach(() => insi.close())

const post = (body: unknown) => node.call('public', '/db/api/v1/txn', { token, body })
const holds = async (one: Comparison): Promise<boolean> => (await insi.transactions.txn({ compare: [one] })).succeeded
/** Either branch leaves a value. */
const BRANCHES = { then: [{ op: 'set', key: 'ran', value: '' }], else: [{ op: 'set', key: 'ran', value: '' }] } as const

describe.each(['value', 'cache'] as const)('in the space %s', (space) => {
  const store = () => (space === 'cache' ? insi.cache : insi.values)

  test.each<[string | undefined, bigint | number | string, string]>([
    ['10', 9, 'greater'],
    ['10', 10, 'neither'],
    ['9', '10', 'less'],
    ['-10', -9, 'less'],
    ['+007', 7, 'neither'],
    [undefined, 0, 'neither'],
    [undefined, 1, 'less'],
    [undefined, -1, 'greater'],
    ['9007199254740993', 2n ** 53n, 'greater'],
    [String(MAX - 1n), MAX, 'less'],
    [String(MIN + 1n), String(MIN), 'greater'],
    [String(MIN), MAX, 'less'],
  ])('%s compared with %s is %s', async (stored, value, expected) => {
    if (stored !== undefined) await store().set('n', stored)
    const answers = [await holds({ op: 'less', space, key: 'n', value })]
    answers.push(await holds({ op: 'greater', space, key: 'n', value }))
    expect(answers).toEqual([expected === 'less', expected === 'greater'])
  })

  test.each(['', 'ten', '1.5', '1e3', ' 1', String(MAX + 1n)])('with "%s", neither branch runs', async (stored) => {
    await store().set('n', stored)
    const compare = [{ op: 'less', space, key: 'n', value: 5 }] as const
    await expect(insi.transactions.txn({ compare, ...BRANCHES })).rejects.toMatchObject({
      code: 'NOT_AN_INTEGER',
      message: expect.stringContaining('comparison'),
    })
    expect(await insi.values.get('ran')).toBeUndefined()
  })

  test('of fifty buyers of ten items, ten get one', async () => {
    await store().set('stock', '10')
    const buy = (_: unknown, buyer: number) =>
      insi.transactions.txn({
        compare: [{ op: 'greater', space, key: 'stock', value: 0 }],
        then: [
          { op: 'bump', space, key: 'stock', value: -1n },
          { op: 'set', key: `order:${buyer}`, value: '' },
        ],
      })
    const outcomes = await Promise.all(Array.from({ length: 50 }, buy))
    expect(outcomes.filter(({ succeeded }) => succeeded)).toHaveLength(10)
    expect([await store().get('stock'), await insi.values.count('order:')]).toEqual(['0', 10])
  })

  test('is refused while a rollback is possible, unlike other comparisons', async () => {
    node.replicator.announce(PREVIOUS_RELEASE.commandVersion)
    const refused = await post({ compare: [{ op: 'less', space, key: 'n', value: 1 }], ...BRANCHES })
    expect([refused.status, refused.json()]).toMatchObject([503, { error_type: 'UPGRADE_PENDING' }])
    expect(await holds({ op: 'missing', key: 'ran' })).toBe(true)
  })
})

test('a collection is not a number', async () => {
  await insi.redis(['RPUSH', 'n', '1'])
  await expect(holds({ op: 'greater', key: 'n', value: 0 })).rejects.toMatchObject({ code: 'WRONG_TYPE' })
})

test.each([1.5, 2 ** 53, '', '1.5', 'ten', String(MAX + 1n), true, null])('%j is refused as a bound', async (value) => {
  const answer = await post({ compare: [{ op: 'less', key: 'n', value }] })
  expect([answer.status, answer.json()]).toMatchObject([400, { message: expect.stringContaining('compare[0]') }])
})

test('the client refuses numbers that may have been rounded, and keeps all digits of the others', async () => {
  const refusal = { code: 'INVALID_ARGUMENT', message: expect.stringContaining('bigint') }
  await expect(holds({ op: 'less', key: 'n', value: 2 ** 60 })).rejects.toMatchObject(refusal)
  await expect(insi.values.bump('n', 2 ** 60)).rejects.toMatchObject(refusal)
  await expect(insi.transactions.batch([{ op: 'bump', key: 'n', value: 2 ** 60 }])).rejects.toMatchObject(refusal)
  const [sum] = await insi.transactions.batch([{ op: 'bump', key: 'n', value: MAX - 3n }])
  expect(sum?.data).toBe(String(MAX - 3n))
  expect(await Promise.all([insi.values.bump('n'), insi.values.bump('n')])).toEqual([MAX - 2n, MAX - 1n])
})

test('insic exits with 3 if the number is not greater, and never compares with a rounded one', async () => {
  await insi.values.set('n', '9007199254740993')
  const environment = { INSI_PUBLIC_ADDRESS: `127.0.0.1:${node.port('public')}`, INSI_API_KEY: token }
  const codes = []
  for (const value of ['"9007199254740992"', '"9007199254740993"', '9007199254740993']) {
    const stdin = `{"compare":[{"op":"greater","key":"n","value":${value}}]}`
    codes.push((await run(['txn'], environment, { stdin })).code)
  }
  expect(codes).toEqual([0, 3, 1])
})

test('a comparison needs the permission to read its key', async () => {
  const allow = [
    { permissions: ['read'], key_prefixes: ['stock'] },
    { permissions: ['write'], key_prefixes: ['balance'] },
  ]
  const created = await node.call('public', '/db/api/v1/keys/create', { token, body: { name: 'shop', allow } })
  token = (created.json() as { key: string }).key
  for (const op of ['less', 'greater']) {
    expect((await post({ compare: [{ op, key: 'stock', value: 1 }] })).status).toBe(200)
    expect((await post({ compare: [{ op, key: 'balance', value: 1 }] })).status).toBe(403)
  }
})
