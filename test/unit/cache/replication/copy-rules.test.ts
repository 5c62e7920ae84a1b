// The rules that keep an up-to-date copy of the cache through a rollout.
import { copyVerdictOf, isCopyNeeded } from '../../../../src/cache/replication/copy-rules.ts'
import type { CopyStatus } from '../../../../src/cache/replication/copy-rules.ts'
import { loadCopy, saveCopy } from '../../../../src/cache/replication/whole-copy.ts'
import { SimCacheFile } from '../../../sim/world/sim-cache-file.ts'

const member = (runId: number, plan: CopyStatus['plan']): CopyStatus => ({
  runId,
  plan,
  hasCache: true,
  sizeBytes: 1,
  isNeeded: false,
})

// Besides that of the node that wants to stop, only the copy 1 is in sync.
test.each([
  ['may stop if a node with an up-to-date copy stays', [member(1, 'stays'), member(2, 'released')], false],
  ['waits if only a node with an outdated copy stays', [member(1, 'released'), member(2, 'stays')], true],
  ['may stop if all nodes stop', [member(1, 'released'), member(2, 'waits')], false],
])('a node %s', (_, others, isNeeded) => {
  expect(isCopyNeeded([1], others)).toBe(isNeeded)
})

test.each([
  [40, false, 'continue'],
  [41, false, 'dropOld'],
  [140, true, 'continue'],
  [141, true, 'startOver'],
])('only an outdated copy makes room for a new one: %d bytes, in sync: %s', (arrivedBytes, isInSync, copyVerdict) => {
  const old = { sizeBytes: 60, isInSync: () => isInSync }
  expect(copyVerdictOf({ sizeBytesMax: 100, arrivedBytes, old })).toBe(copyVerdict)
})

test('a file that does not fit is loaded by a later start with more memory', async () => {
  const done = async () => {}
  const machine = {
    openSnapshot: async () => ({ chunks: () => [Buffer.from('entries')], close: done }),
    beginInstall: async () => ({ write: done, abort: done, verify: done, commitConverted: done }),
  } as unknown as Parameters<typeof loadCopy>[0]
  const file = new SimCacheFile()
  await saveCopy(machine, file, { runId: 7, startNumber: 1 })
  for (const startNumber of [2, 3])
    expect(await loadCopy(machine, file, startNumber, () => false)).toEqual({ runId: 7, isLoaded: false })
  expect(await loadCopy(machine, file, 4, () => true)).toEqual({ runId: 7, isLoaded: true })
})
