// Large responses count towards the memory of their tenant until their clients have read them.
import { EventEmitter } from 'node:events'
import { sendJson } from '../../../src/http/answers.ts'
import type { RequestContext } from '../../../src/http/context.ts'
import { ByteBudget } from '../../../src/services/admission/memory/byte-budget.ts'

const MIB = 1024 * 1024
const LARGE = JSON.stringify('x'.repeat(MIB))

class FakeResponse extends EventEmitter {
  destroyed = false
  isSent = false
  writeHead(): void {}
  end(): void {
    this.isSent = true
  }
}

class FakeSocket extends EventEmitter {
  isDestroyed = false
  destroy(): void {
    this.isDestroyed = true
  }
}

function requests(): (kind: 'read' | 'write', tenantId: number) => { readonly res: FakeResponse; send: () => void } {
  const unread = new ByteBudget(5.5 * MIB)
  const node = { nodeId: 'node0', term: () => 1, appliedIndex: () => 1, date: () => '' }
  return (kind, tenantId) => {
    const res = new FakeResponse()
    const state = {
      unread,
      node,
      caller: { tenantId },
      endpoint: { route: { kind } },
      read: null,
      warnings: null,
      trace: null,
    }
    return { res, send: () => sendJson({ res, state } as unknown as RequestContext, LARGE) }
  }
}

test('a read is refused while too many responses are unread, and a write says that its outcome is unknown', () => {
  const request = requests()
  const sent = [request('read', 1), request('read', 1)]
  for (const { send } of sent) send()
  expect(request('read', 1).send).toThrow(expect.objectContaining({ code: 'OVERLOADED' }))
  expect(request('write', 1).send).toThrow(expect.objectContaining({ code: 'OUTCOME_UNKNOWN' }))
  request('read', 2).send()
  expect(request('read', 2).send).toThrow(expect.objectContaining({ code: 'OVERLOADED' }))
  sent[0]?.res.emit('close')
  const next = request('read', 1)
  next.send()
  expect(next.res.isSent).toBe(true)
})

test('small responses count while they wait for earlier ones on their connection, until it closes', () => {
  const unread = new ByteBudget(MIB, 10 * 4096)
  const node = { nodeId: 'node0', term: () => 1, appliedIndex: () => 1, date: () => '' }
  const state = { unread, node, caller: { tenantId: 1 }, read: null, warnings: null, trace: null }
  const [socket, other] = [new FakeSocket(), new FakeSocket()]
  const send = (on: FakeSocket): FakeResponse => {
    const res = Object.assign(new FakeResponse(), { socket: null })
    sendJson({ req: { socket: on }, res, state } as unknown as RequestContext, '"x"')
    return res
  }
  expect(Array.from({ length: 9 }, () => send(socket)).every(({ isSent }) => isSent)).toBe(true)
  expect(send(other).isSent).toBe(false)
  expect(other.isDestroyed).toBe(true)
  // Not all releases of Node.js close the responses, too.
  socket.emit('close')
  expect(send(other).isSent).toBe(true)
})

test('a response whose client has disconnected does not count', () => {
  const request = requests()
  for (let count = 0; count < 9; count++) {
    const { res, send } = request('read', 1)
    res.destroyed = true
    expect(send).not.toThrow()
  }
})
