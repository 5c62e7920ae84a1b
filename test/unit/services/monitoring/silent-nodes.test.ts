// What the overview says about nodes that the leader, or the node that was asked, does not hear from.
import { silentNodes } from '../../../../src/services/monitoring/silent-nodes.ts'

const REFUSED = 'connect ECONNREFUSED 10.0.0.3:7000'

test.each([
  ['a', false, REFUSED, 'a (ECONNREFUSED)', 'InsiNodeDown'],
  ['a', false, '', 'a', 'InsiNodeDown'],
  ['b', false, REFUSED, 'b or to a (ECONNREFUSED)', 'InsiNodeDown'],
  ['b', true, '', 'b, but it is running and answers a', 'InsiNodeIsolated'],
  [null, false, 'getaddrinfo EAI_AGAIN c.example', 'a (DNS: EAI_AGAIN)', 'InsiNodeDown'],
  [null, false, 'the DNS lookup took too long', 'a (the DNS lookup took too long)', 'InsiNodeDown'],
])('leader %s, c answers a: %s, error "%s"', (leader, answers, error, whom, runbook) => {
  const members = [{ nodeId: 'c', raftAddress: 'c:7000', active: leader === null ? null : false, problem: null }]
  const observer = { nodeId: 'a', responding: answers ? ['c'] : [], dialErrorOf: () => error }
  expect(silentNodes({ leader, members }, observer)).toMatchObject([
    { nodeId: 'c', problems: [{ text: `the node does not respond to ${whom}`, runbook }] },
  ])
})

test('a node is not silent while a new leader waits for its first response', () => {
  const members = [{ nodeId: 'c', raftAddress: 'c:7000', active: false, awaited: true, problem: null }]
  expect(silentNodes({ leader: 'a', members }, { nodeId: 'a', responding: [], dialErrorOf: () => '' })).toEqual([])
})
