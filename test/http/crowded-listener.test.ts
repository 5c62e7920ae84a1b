// A listener whose connections are almost all in use closes those that nobody needs.
import { once } from 'node:events'
import net from 'node:net'
import { WebSocket } from 'ws'
import { openSocket } from '../support/connections/event-client.ts'
import { eventually } from '../support/eventually.ts'
import { HttpNode, ROOT_KEY } from '../support/nodes/http-node.ts'
import { VirtualClock } from '../support/virtual-clock.ts'

test('a listener that is full of silent clients makes room for those that send requests', async () => {
  const clock = new VirtualClock()
  const crowded = await HttpNode.start({ config: 'limits: { connectionsMax: 10 }', clock })
  const silent = Array.from({ length: 12 }, () => net.connect(crowded.port('public'), '127.0.0.1'))
  const endedCount = (): number => silent.filter(({ closed }) => closed).length
  for (const socket of silent) socket.on('error', () => undefined).resume()
  await eventually('two were not accepted', () => (endedCount() === 2 ? true : undefined))
  clock.advance(1_250)
  await eventually('one had to go', () => (endedCount() === 3 ? true : undefined))
  const { status } = await crowded.call('public', '/db/api/v1/ping', { token: ROOT_KEY })
  expect([status, endedCount()]).toEqual([200, 3])
  for (const socket of silent) socket.destroy()
  await crowded.stop()
})

test('a listener that is full of idle clients makes room for others, but keeps subscribers', async () => {
  const crowded = await HttpNode.start({ config: 'limits: { connectionsMax: 10 }' })
  const port = crowded.port('public')
  const subscriber = await openSocket(
    `ws://127.0.0.1:${port}/db/api/v1/events/subscribe?topic=t&token=${await crowded.createKey()}`,
  )
  const idle = Array.from({ length: 9 }, () => net.connect(port, '127.0.0.1'))
  const endedCount = (): number => idle.filter(({ closed }) => closed).length
  await Promise.all(
    idle.map(async (socket) => {
      socket.on('error', () => undefined).write('GET /nothing HTTP/1.1\r\nHost: x\r\n\r\n')
      await once(socket, 'data')
      socket.resume()
    }),
  )
  await eventually('one had to go', () => (endedCount() === 1 ? true : undefined))
  const { status } = await crowded.call('public', '/db/api/v1/ping', { token: ROOT_KEY })
  expect([status, endedCount(), subscriber.socket.readyState]).toEqual([200, 1, WebSocket.OPEN])
  for (const socket of idle) socket.destroy()
  await subscriber.close()
  await crowded.stop()
})
