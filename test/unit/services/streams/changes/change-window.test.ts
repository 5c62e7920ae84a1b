// The recent changes of all tenants, in log order and within two budgets.
import { Slabs } from '../../../../../src/base/kept-bytes.ts'
import {
  ChangeWindow,
  RecordedChange,
  WATCH_FORGOTTEN_TENANTS_MAX,
  WATCH_RING_REVISIONS_MAX,
  WATCH_UNWATCHED_BYTES_MAX,
  WATCH_UNWATCHED_REVISIONS_MAX,
} from '../../../../../src/services/streams/changes/change-window.ts'
import type { WriteChange } from '../../../../../src/state/changes.ts'
import { encodePieces } from '../../../../../src/state/string-pieces.ts'
import { StringVersion } from '../../../../../src/state/string-versions.ts'

const BEGIN = 100

function change(tenantId: number, revision: number, key: string, value: Buffer | null = null): WriteChange {
  return { type: 'write', tenantId, space: 'value', key: Buffer.from(key), revision, value, expiresAtMs: 0 }
}

/** Revisions with the keys that they have changed. */
function held(window: ChangeWindow, tenantId: number): string[] {
  const revisions = window.revisions(tenantId)
  const found: string[] = []
  for (let place = revisions?.firstPosition ?? 0; place < (revisions?.endPosition ?? 0); place++) {
    const recorded = revisions?.at(place)
    if (recorded !== undefined) found.push(`${recorded.revision} ${recorded.changes.map(({ key }) => key).join()}`)
  }
  return found
}

function fill(window: ChangeWindow, tenantId: number, from: number, count: number): void {
  for (let revision = from; revision < from + count; revision++) {
    window.add(change(tenantId, revision, 'k'))
    window.trim()
  }
}

test('the changes of one tenant in the same revision are kept together, even if another tenant was changed in between', () => {
  const window = new ChangeWindow(BEGIN)
  for (const one of [change(1, 105, 'a'), change(2, 105, 'b'), change(1, 105, 'c'), change(1, 106, 'd')])
    window.add(one)
  expect(held(window, 1)).toEqual(['105 a,c', '106 d'])
  expect(held(window, 2)).toEqual(['105 b'])
  expect([1, 2, 3].map((tenantId) => window.since(tenantId))).toEqual([BEGIN, BEGIN, BEGIN])
})

test('unwatched changes are dropped first, and each tenant keeps track of where its remaining changes start', () => {
  const window = new ChangeWindow(BEGIN)
  window.add(change(1, 101, 'watched'))
  window.watch(1)
  window.add(change(2, 102, 'early'))
  fill(window, 3, 103, WATCH_UNWATCHED_REVISIONS_MAX)
  expect(held(window, 1)).toEqual(['101 watched'])
  expect([window.since(1), window.since(2), window.since(3), window.since(4)]).toEqual([BEGIN, 102, BEGIN, BEGIN])
  expect(held(window, 2)).toEqual([])
  fill(window, 3, 103 + WATCH_UNWATCHED_REVISIONS_MAX, 5)
  expect(window.since(3)).toBe(107)
  expect(held(window, 3)).toHaveLength(WATCH_UNWATCHED_REVISIONS_MAX)
})

test('when a tenant is watched for the first time, its existing changes are kept', () => {
  const window = new ChangeWindow(BEGIN)
  window.add(change(1, 101, 'a'))
  window.add(change(2, 102, 'b'))
  window.watch(1)
  window.add(change(1, 103, 'c'))
  fill(window, 2, 104, WATCH_UNWATCHED_REVISIONS_MAX)
  expect(held(window, 1)).toEqual(['101 a', '103 c'])
  fill(window, 1, 200_000, WATCH_RING_REVISIONS_MAX)
  expect(held(window, 1)).toHaveLength(WATCH_RING_REVISIONS_MAX)
  expect(window.since(1)).toBe(103)
})

test('the size is limited, including keys, and no memory is shared with the applied entries', () => {
  const window = new ChangeWindow(BEGIN)
  const value = Buffer.alloc(WATCH_UNWATCHED_BYTES_MAX / 8, 'x')
  for (let revision = 101; revision <= 120; revision++) {
    window.add(change(1, revision, 'k', value))
    window.trim()
  }
  value.fill('y')
  expect(held(window, 1)).toHaveLength(7)
  expect(window.since(1)).toBe(113)
  expect(window.revisions(1)?.newest()?.changes[0]?.value?.[0]).toBe('x'.charCodeAt(0))
})

test('if too many tenants were changed long ago, the oldest are no longer tracked individually', () => {
  const window = new ChangeWindow(BEGIN)
  const count = WATCH_FORGOTTEN_TENANTS_MAX + WATCH_UNWATCHED_REVISIONS_MAX + 10
  for (let n = 0; n < count; n++) {
    window.add(change(1 + n, 1_000 + n, 'k'))
    window.trim()
  }
  expect(window.since(1)).toBe(1_009)
  expect(window.since(11)).toBe(1_010)
  expect(window.since(count + 5)).toBe(1_009)
})

test('a snapshot clears all earlier changes, and deleted tenants are forgotten', () => {
  const window = new ChangeWindow(BEGIN)
  window.watch(1)
  fill(window, 1, 101, 3)
  fill(window, 2, 104, 3)
  window.forget(2)
  expect(held(window, 2)).toEqual([])
  window.clear(500)
  expect([window.since(1), window.since(2), held(window, 1)]).toEqual([500, 500, []])
  fill(window, 1, 501, 2)
  expect([window.since(1), held(window, 1)]).toEqual([500, ['501 k', '502 k']])
})

test('a change has every prefix of its key, and no other', () => {
  const key = `${'long'.repeat(40)}/key`
  const recorded = new RecordedChange(change(1, 101, key, Buffer.from('value')), new Slabs())
  const has = (prefix: string): boolean => recorded.hasPrefix(Buffer.from(prefix))
  for (let length = 0; length <= key.length; length += 1) expect(has(key.slice(0, length))).toBe(true)
  for (const other of ['x', `${key.slice(0, 62)}x`, `${key.slice(0, 100)}x`, `${key}v`]) expect(has(other)).toBe(false)
})

test('only the newest version of each string in pieces counts in full', () => {
  const window = new ChangeWindow(BEGIN)
  const sizeBytes = WATCH_UNWATCHED_BYTES_MAX / 3
  const write = (revision: number, id: number): void => {
    const head = encodePieces({ id: Buffer.alloc(12, id), sizeBytes: Math.floor(sizeBytes) })
    window.add({
      ...change(1, revision, 'k', Buffer.alloc(0)),
      version: new StringVersion(Buffer.alloc(6), head, revision),
    })
    window.trim()
  }

  for (let revision = 101; revision <= 200; revision++) write(revision, revision % 2)
  expect(window.since(1)).toBe(BEGIN)
  write(201, 2)
  expect(held(window, 1)).toEqual(['200 k', '201 k'])
})

test('a revision that only removes many keys has no object for each of them until it is read', () => {
  const window = new ChangeWindow(BEGIN)
  const keys = Array.from({ length: 100 }, (_, at) => 'k'.repeat(at))
  for (const key of keys) window.add({ ...change(1, 101, key), space: 'cache' })
  for (const key of keys) window.add(change(1, 102, key, key === 'kk' ? Buffer.alloc(0) : null))
  for (const key of keys) window.add({ ...change(1, 103, key), space: key === 'kk' ? 'cache' : 'value' })
  window.trim()
  const [removals, ...mixed] = [0, 1, 2].map((position) => window.revisions(1)?.at(position))
  expect([removals, ...mixed].map((one) => one?.isPacked)).toEqual([true, false, false])
  expect(removals?.changes.map(({ key, space, value }) => [key.toString(), space, value])).toEqual(
    keys.map((key) => [key, 'cache', null]),
  )
  // Watchers share a frame if they want the same objects.
  expect(removals?.changes[0]).toBe(removals?.changes[0])
})

test('packed revisions are dropped without being unpacked', () => {
  const window = new ChangeWindow(BEGIN)
  for (let at = 0; at < 100; at++) window.add(change(1, 101, `k${at}`))
  const removals = window.revisions(1)?.first
  fill(window, 1, 102, WATCH_UNWATCHED_REVISIONS_MAX)
  expect([window.since(1), removals?.isPacked]).toEqual([101, true])
})
