// Responses to forwarded commands wait while there is no space for them in the connection to the follower.
import type { ProposeResponse } from '../../../../src/replication/peer-messages.ts'
import { ResponseQueue } from '../../../../src/replication/proposals/forwarding.ts'

const MIB = 1024 * 1024
const FOLLOWER = 'follower:7000'
const WAIT_MS_MAX = 1_000

function responseOf(requestId: number, sizeBytes = 1): ProposeResponse {
  return { type: 'ProposeResponse', requestId, results: new Uint8Array(sizeBytes), isWhole: true, phasesMs: [] }
}

function createQueue() {
  const connection = { room: 0, sent: [] as number[] }
  const queue = new ResponseQueue((_raftAddress, { requestId }) => {
    if (connection.room === 0) return false
    connection.room -= 1
    connection.sent.push(requestId)
    return true
  }, WAIT_MS_MAX)
  return { connection, queue }
}

test('responses are sent in order as soon as there is space', () => {
  const { connection, queue } = createQueue()
  for (const requestId of [1, 2, 3]) expect(queue.send(FOLLOWER, responseOf(requestId), 0)).toBe(true)
  connection.room = 2
  queue.tick(10)
  expect(queue.send(FOLLOWER, responseOf(4), 10)).toBe(true)
  connection.room = 9
  queue.tick(20)
  queue.send(FOLLOWER, responseOf(5), 20)
  expect(connection.sent).toEqual([1, 2, 3, 4, 5])
})

test('a response is lost if too much is waiting, if nobody waits for it anymore, or if the connection was lost', () => {
  const { connection, queue } = createQueue()
  expect(queue.send(FOLLOWER, responseOf(1, 40 * MIB), 0)).toBe(true)
  expect(queue.send(FOLLOWER, responseOf(2, 40 * MIB), 0)).toBe(false)
  expect(queue.send(FOLLOWER, responseOf(3), WAIT_MS_MAX / 2)).toBe(true)
  connection.room = 9
  queue.tick(WAIT_MS_MAX)
  expect(connection.sent).toEqual([3])
  connection.room = 0
  queue.send(FOLLOWER, responseOf(4), WAIT_MS_MAX)
  queue.forget(FOLLOWER)
  connection.room = 9
  queue.tick(WAIT_MS_MAX)
  expect(connection.sent).toEqual([3])
})
