// The order in which nodes are tried.
import { ENDPOINT_COOLDOWN_MS } from '../../../../src/client/options.ts'
import { EndpointList } from '../../../../src/client/transport/endpoints.ts'
import { VirtualClock } from '../../../support/virtual-clock.ts'

function listOf(...names: readonly string[]): { list: EndpointList; clock: VirtualClock; order: () => string } {
  const clock = new VirtualClock()
  const list = new EndpointList(
    names.map((name) => ({ publicUrl: `http://${name}` })),
    clock,
  )
  return {
    list,
    clock,
    order: () =>
      list
        .inOrder()
        .map((endpoint) => endpoint.publicUrl.hostname)
        .join(''),
  }
}

test('the first endpoint is tried first until it fails', () => {
  const { list, order } = listOf('a', 'b', 'c')
  expect(order()).toBe('abc')
  list.failed(list.inOrder()[0])
  expect(order()).toBe('bca')
})

test('the endpoint that last worked is tried first', () => {
  const { list, order } = listOf('a', 'b', 'c')
  const [, second] = list.inOrder()
  list.succeeded(second!)
  expect(order()).toBe('bac')
})

test('an endpoint that has failed is tried last for a while and then returns to its position', () => {
  const { list, clock, order } = listOf('a', 'b', 'c')
  list.failed(list.inOrder()[1]!)
  expect(order()).toBe('acb')
  clock.advance(ENDPOINT_COOLDOWN_MS)
  expect(order()).toBe('abc')
})

test('if all have failed, all are tried', () => {
  const { list, order } = listOf('a', 'b')
  for (const endpoint of list.inOrder()) list.failed(endpoint)
  expect(['ab', 'ba']).toContain(order())
})
