// During an upgrade, a node asks the others what release 0.3.0 understands, and makes do with its answers.
import { connect } from '../../../src/client/index.ts'
import { RedisNode } from '../../support/nodes/redis-node.ts'
import { useSteadyTime } from '../../support/steady-time.ts'

useSteadyTime()

let node: RedisNode
const sent: string[] = []
const SLOW = { id: 0, timeMs: 1, durationMs: 300, fullName: 'get', address: '', clientName: '' }

beforeAll(async () => {
  node = await RedisNode.start()
  const { channel } = node.http.replicator
  channel.otherAddresses = () => ['other']
  channel.ask = async (_address, request) => {
    if (!('json' in request)) return null
    sent.push(request.json)
    return { type: 'redis', json: JSON.stringify(request.json.includes('"slow"') ? [SLOW, SLOW] : null) } as never
  }
})
afterAll(() => node.stop())

test('questions have the members that earlier releases expect, in their order', async () => {
  const client = await node.connect()
  for (const line of ['SCAN 7', 'PUBSUB NUMPAT', 'SCRIPT EXISTS a', 'SCRIPT FLUSH', 'SLOWLOG LEN'])
    await client.line(line)

  expect(sent.map((one) => one.replace(/(Id|Of)":\d+/, '$1":1'))).toEqual(
    expect.arrayContaining([
      '{"cursor":7}',
      '{"channelsOf":1}',
      '{"script":"a","entityId":1}',
      '{"forgetScriptsOf":1}',
      '{"about":"slow","entityId":1,"details":{"isReset":false}}',
    ]),
  )
})

test('the slow commands of a node without groups are added up too', async () => {
  const insi = connect(`http://127.0.0.1:${node.http.port('public')}`, await node.http.createKey())
  const { groups, silentNodes } = await insi.activity.slow()
  insi.close()

  expect(groups).toMatchObject([{ count: 2, longestWaitingMs: 300, example: { node: 'other', command: 'GET' } }])
  expect(silentNodes).toEqual([])
})
