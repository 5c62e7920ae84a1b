// What a node keeps for a while must not keep much larger buffers in memory.
import { Slabs, kept } from '../../../src/base/kept-bytes.ts'
import { LogEntryCache } from '../../../src/replication/log/entry-cache.ts'
import { ChangeWindow } from '../../../src/services/streams/changes/change-window.ts'

const COUNT = 1_000
const SIZE_BYTES = 200
const NUMBERS = Array.from({ length: COUNT }, (_, at) => at + 1)

/** A few bytes from Node's pool, after other work has used most of it. */
function pooled(number: number): Buffer {
  for (let count = 0; count < 3; count += 1) Buffer.allocUnsafe(Buffer.poolSize / 4)
  return Buffer.allocUnsafe(SIZE_BYTES).fill(number)
}

function expectCompact(kept: readonly Uint8Array[]): void {
  expect(Buffer.concat(kept).equals(Buffer.concat(NUMBERS.map(pooled)))).toBe(true)
  const buffers = [...new Set(kept.map(({ buffer }) => buffer))]
  expect(buffers.reduce((sum, { byteLength }) => sum + byteLength, 0)).toBeLessThan(2 * COUNT * SIZE_BYTES)
}

test('recent log entries take up about their own size', () => {
  const cache = new LogEntryCache(Infinity)
  for (const index of NUMBERS) cache.push({ index, term: 1, kind: 'command', data: pooled(index) })
  expectCompact(cache.slice(1, COUNT + 1, Infinity).map(({ data }) => data))
})

test('recent changes take up about their own size, also among those that are dropped sooner', () => {
  const window = new ChangeWindow(0)
  window.watch(1)
  for (const revision of NUMBERS) {
    for (const tenantId of [1, 2, 3])
      window.add({ tenantId, space: 'value', key: pooled(revision), revision, value: null, expiresAtMs: 0 })
  }
  expectCompact(NUMBERS.flatMap((_, at) => window.revisions(1)?.at(at)?.changes[0]?.key ?? []))
})

test('large bytes are copied only if they are a part of something larger', () => {
  const [slabs, whole] = [new Slabs(), Buffer.alloc(1_000_000)]
  expect(kept(whole, slabs) === whole).toBe(true)
  expect(kept(whole.subarray(0, 100_000), slabs).buffer.byteLength).toBe(100_000)
})
