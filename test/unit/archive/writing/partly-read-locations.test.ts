// What nodes and the archiver conclude from a location that they have only partly read.
import { Readable } from 'node:stream'
import { ArchiveError } from '../../../../src/archive/archive.ts'
import { claim, readHistory, readMarks } from '../../../../src/archive/catalog/history.ts'
import { survey } from '../../../../src/archive/catalog/survey.ts'
import { encodePage } from '../../../../src/archive/formats/log-page.ts'
import { highestIndexAt } from '../../../../src/archive/location.ts'
import { Bootstrap } from '../../../../src/archive/restoring/bootstrap.ts'
import { NO_EVIDENCE } from '../../../../src/archive/restoring/start-decision.ts'
import { storeLastWrites } from '../../../../src/archive/writing/last-writes.ts'
import { LocationWatch } from '../../../../src/archive/writing/location-watch.ts'
import { LocationWriter } from '../../../../src/archive/writing/location-writer.ts'
import { LogArchiver } from '../../../../src/archive/writing/log-archiver.ts'
import type { ArchiverDeps } from '../../../../src/archive/writing/log-archiver.ts'
import { systemClock } from '../../../../src/base/clock.ts'
import type { Clock } from '../../../../src/base/clock.ts'
import type { Span } from '../../../../src/contract/backup-stream.ts'
import { NO_BASE_YET } from '../../../../src/contract/cluster-view.ts'
import { Storage } from '../../../sim/restores/storage.ts'
import { eventually } from '../../../support/eventually.ts'

const [cluster, other] = ['aaaaaaaa', 'bbbbbbbb']
const settings = { restore: null, restoreCluster: null }
const never = { ...settings, restore: 'never' } as const

/** A long log of the entries 1000 to 1200, without a base. */
async function longLog() {
  const storage = new Storage()
  storage.batchSize = 5
  const archive = storage.archive('', async () => {})
  const clock: Clock = { ...systemClock, nowMs: () => 1_200 }
  const deps = { archive, clock, cluster, owner: 'insi/insi', origins: async () => [] }
  await new LocationWriter(deps).admit(settings)
  const put = (after: number, through: number, kind = 'log') =>
    storage.put(`log/${cluster}-${after}-${through}-${through}.${kind}`, '')
  for (let after = 1_000; after < 1_200; after++) put(after, after + 1)
  await new LocationWriter(deps).noteStored({ through: 1_200, timeMs: 1_200 })
  storage.listedCount = 0

  /** Stops a node whose log only has the entry `through`, and returns what it has stored. */
  async function stop(through: number, more = {}, spans?: Span[]) {
    const stored: unknown[] = []
    const log = {
      through,
      timeMs: through,
      spans,
      page: async (after: number) => (after === through - 1 ? { after, through, files: [] } : null),
      copyFiles: async () => true,
      storeSegment: async () => void stored.push('segment'),
      storeBase: async () => void stored.push('base'),
    }
    const node = { expectsArchiver: true, archivedThrough: null, isHandedOver: false, voter: undefined }
    await storeLastWrites({ ...deps, ...node, settings, log, ...more })
    return stored
  }

  function runArchiver(signal: AbortSignal, page: ArchiverDeps['source']['page']) {
    const source = { page, nodeIds: async () => ['node0'], base: refuse, file: refuse, estimateBytes: refuse }
    const quick: Clock = { ...clock, after: (ms, ...rest) => systemClock.after(ms > 1_000 ? ms : 1, ...rest) }
    return new LogArchiver({ ...deps, clock: quick, source, signal, lingerMs: 60_000, tell() {}, onError() {} }).run()
  }
  return { archive, deps, put, runArchiver, stop, storage }
}

const refuse = () => Promise.reject(new Error('unreachable'))
const pageAt = (through: number, ending?: 'stopping') =>
  Readable.from([
    encodePage({ clusterId: cluster, after: through, through, timeMs: through, stateHash: 1, ending, files: [] }, []),
  ])

test('a retiring node leaves the base to the replacement', async () => {
  expect(await (await longLog()).stop(2_000, { keepsData: true })).toEqual([])
})

test('a stopping node continues from a base after a gap', async () => {
  const { put, stop } = await longLog()
  put(2_000, 2_000, 'base')
  expect(await stop(2_001)).toEqual(['segment'])
})

test('a clean stop repairs the archive', async () => {
  expect(await (await longLog()).stop(1_200, { isHandedOver: true })).toEqual(['base'])
})

test('a slow listing is not the silence of another cluster', async () => {
  const { deps, put, storage } = await longLog()
  put(1_000, 1_000, 'base')
  const clock = { ...systemClock, nowMs: () => (storage.listedCount > 200 ? 600_000 : 1_200) }
  await expect(new LocationWriter({ ...deps, clock, cluster: other }).admit(never)).rejects.toThrow('still using')
})

test('a new cluster lists the log only once', async () => {
  const { deps, storage } = await longLog()
  await new LocationWriter({ ...deps, clock: systemClock, cluster: other }).admit(never)
  expect(storage.listedCount).toBeLessThan(400)
})

test('a sample shows a late idle segment of a replaced cluster', async () => {
  const { archive, put } = await longLog()
  const replaces = { replaced: { [cluster]: 1_200 }, replacedThrough: { [cluster]: 1_200 } }
  await claim(archive, await readHistory(archive), {
    cluster: other,
    owner: null,
    parent: cluster,
    askedMs: null,
    ...replaces,
  })
  put(1_199, 1_205)
  expect((await survey(archive, { depth: 'sample', only: cluster })).clusters[0]?.last.through).toBe(1_205)
})

test('segments alone protect nothing', async () => {
  const finding = await new LocationWatch((await longLog()).deps, settings).look()
  expect(finding).toMatchObject({ restorableMs: null, problem: expect.stringContaining('no backup') })
})

test('the archiver reports that it cannot look for its base', async () => {
  const ended = new AbortController()
  let reported: string | undefined
  const { archive, runArchiver, storage } = await longLog()
  // Only the first page of the whole log can be listed.
  archive.folder = (name) => {
    const folder = storage.archive(`${name}/`, async () => {})
    async function* scan(start: string) {
      for await (const batch of folder.scan(start)) {
        yield batch
        if (start === '') await refuse()
      }
    }
    return { ...folder, scan }
  }
  const running = runArchiver(ended.signal, async ({ problem }, nodeId) => {
    reported ??= problem
    return nodeId ? refuse() : pageAt(1_200)
  })
  await eventually('there is a problem', () => reported).finally(() => ended.abort())
  await running
  expect(reported).toContain('cannot check')
})

test.each([
  [1_200, true],
  [1_300, false],
])('if a node stops at the entry %d, the archiver marks the end: %s', async (through, isMarked) => {
  const { archive, put, runArchiver } = await longLog()
  put(1_000, 1_000, 'base')
  let hasStopped = false
  await runArchiver(AbortSignal.abort(), async ({ archivedIndex }, nodeId) => {
    if (hasStopped) return refuse()
    hasStopped = nodeId !== undefined && archivedIndex === 1_200
    return hasStopped ? pageAt(through, 'stopping') : pageAt(1_200)
  })
  expect((await readMarks(archive, cluster)).some(({ kind }) => kind === 'end')).toBe(isMarked)
})

test('a restore from a file reports a location that it skips', async () => {
  const skipped: string[] = []
  expect(await highestIndexAt(['-', 's3://'], systemClock, (text) => skipped.push(text))).toBe(0)
  expect(skipped).toEqual(['s3://'])
})

test('a changed key in a Secret does not restart a restore', async () => {
  const { archive, deps, put, storage } = await longLog()
  put(1_000, 1_000, 'base')
  storage.put(`history/${cluster}-1200.end`, '')
  let stageCount = 0
  const origin = { fromClusterId: cluster, timeMs: 0, askedMs: null, began: null, chosen: null, seen: {} }
  const bootstrap = new Bootstrap({
    settings: { ...settings, restore: 'latest', location: 'here', restoreFrom: null, owner: deps.owner },
    clock: systemClock,
    open: async () => archive,
    indexOf: refuse,
    verify: refuse,
    reports: () => ({ evidence: { ...NO_EVIDENCE, tenantKeys: [`key${stageCount}`] }, objection: null }),
    stage: async () => (stageCount++, { cluster: other, origin, loss: null }),
  })
  await bootstrap.step()
  await bootstrap.step()
  expect(stageCount).toBe(1)
})

test('the archiver marks its progress while it looks for its base', async () => {
  const { archive, deps, put, runArchiver, storage } = await longLog()
  put(1_200, 1_201)
  const ended = new AbortController()
  const listed = Promise.withResolvers<void>()
  let nowMs = 0
  Object.assign(deps.clock, { monotonicMs: () => nowMs })
  async function* scanAll() {
    nowMs += 100_000
    yield await listed.promise.then(refuse)
  }
  archive.folder = (name) => ({ ...storage.archive(`${name}/`, async () => {}), scanAll })
  const running = runArchiver(ended.signal, async (_, nodeId) => (nodeId ? refuse() : pageAt(1_201)))
  await eventually('there is a new mark', async () =>
    (await readMarks(archive, cluster)).find(({ through }) => through === 1_201),
  ).finally(() => {
    nowMs += 100_000
    listed.resolve()
    ended.abort()
  })
  await running
})

test('an ordinary restart does not hold all names', async () => {
  const { archive, put, stop, storage } = await longLog()
  put(1_000, 1_000, 'base')
  archive.folder = (name) => ({
    ...storage.archive(`${name}/`, async () => {}),
    ...(name === 'log' && { names: refuse }),
  })
  expect(await stop(1_200, { isHandedOver: true })).toEqual([])
})

test('a mark of a long log does not count after its backup is deleted', async () => {
  const { deps, put } = await longLog()
  put(1_000, 1_000, 'base')
  expect(await new LocationWatch(deps, settings).look()).toMatchObject({ restorableMs: 1_200, problem: null })
  await new LocationWriter(deps).noteStored({ through: 5_000, timeMs: 5_000 })
  expect((await new LocationWatch(deps, settings).look()).problem).toContain('is missing')
})

test('a replacement does not list the log while it waits for the old data', async () => {
  const { archive, deps, put, storage } = await longLog()
  put(1_000, 1_000, 'base')
  storage.put(`history/${cluster}-1200.end`, '')
  const bootstrap = new Bootstrap({
    settings: { ...settings, location: 'here', restoreFrom: null, owner: deps.owner },
    clock: systemClock,
    open: async () => archive,
    indexOf: refuse,
    verify: refuse,
    reports: () => ({ evidence: NO_EVIDENCE, objection: null }),
    stage: () => Promise.reject(new Error('restoring')),
  })
  const step = () => bootstrap.step({ cluster, target: 'latest', heldThrough: 1_200, isTrial: false })
  const waiting = await step()
  storage.listedCount = 0
  expect([await step(), storage.listedCount]).toEqual([waiting, 0])
  put(1_200, 1_200, 'base')
  await expect(step()).rejects.toThrow('restoring')
})

test('a sample shows a late segment of a replaced cluster that overlaps several others', async () => {
  const { archive, put } = await longLog()
  const replaces = { replaced: { [cluster]: 1_200 }, replacedThrough: { [cluster]: 1_200 } }
  const record = { cluster: other, owner: null, parent: cluster, askedMs: null, ...replaces }
  await claim(archive, await readHistory(archive), record)
  put(1_188, 1_205)
  expect((await survey(archive, { depth: 'sample', only: cluster })).clusters[0]?.last.through).toBe(1_205)
})

const spanTo = (through: number, tag = 'w1'): Span => ({ from: 1_100, through, term: 2, tag })
const appliedWith = (tag: string) => async () => ({ through: 1_201, spans: [spanTo(1_201, tag)], isCurrent: true })

test.each([
  ['an archiver', false],
  ['a stopping node', false],
  ['an archiver', true],
  ['a stopping node', true],
])('after %s has continued a log, its base only counts with a proof: %s', async (first, hasProof) => {
  const { deps, put, runArchiver, stop, storage } = await longLog()
  put(1_000, 1_000, 'base')
  if (hasProof) await new LocationWriter(deps).noteStored({ through: 1_200, timeMs: 1_200 }, spanTo(1_200))
  const spans = [spanTo(1_201)]
  async function firstReport(): Promise<string> {
    const ended = new AbortController()
    let report: string | undefined
    const running = runArchiver(ended.signal, async ({ after = 1_201, archivedIndex, problem }, nodeId) => {
      if (nodeId) return refuse()
      report ??= archivedIndex ? 'protected' : problem
      const head = { clusterId: cluster, after, through: 1_201, timeMs: 1_201, stateHash: 1, spans, files: [] }
      const entry = { index: 1_201, term: 2, kind: 'command', data: Buffer.alloc(0) } as const
      return Readable.from([encodePage(head, after < 1_201 ? [entry] : [])])
    })
    const result = await eventually('the archiver reports', () => report).finally(() => ended.abort())
    await running
    return result
  }
  if (first === 'an archiver') await firstReport()
  else {
    expect(await stop(1_201, { voter: { nodeId: 'node0', count: 1 } }, spans)).not.toContain('base')
    put(1_200, 1_201)
  }
  expect([...storage.objects.keys()]).toContain(`history/${cluster}-1100-1201-2-w1.span`)
  expect(await firstReport()).toBe(hasProof ? 'protected' : NO_BASE_YET)
  put(1_201, 1_201, 'base')
  expect(await firstReport()).toBe('protected')
})

test('a healthy node removes the mark of a diverged one, even if it cannot read the segments', async () => {
  const { archive, deps } = await longLog()
  await new LocationWriter(deps).noteStored({ through: 1_150, timeMs: 1_150 }, spanTo(1_150))
  const admit = (tag: string) => new LocationWriter({ ...deps, applied: appliedWith(tag) }).admit(settings)
  for (const tag of ['w2', '']) await expect(admit(tag)).rejects.toThrow('went back')
  await admit('w1')
  expect((await readHistory(archive)).undone).toEqual([])
})

test.each([
  ['InvalidObjectState', true],
  ['InternalError', false],
])('if reading the last backup fails with %s, a writer is admitted: %s', async (name, isAdmitted) => {
  const { archive, deps, storage } = await longLog()
  storage.put(`insi-${cluster}-19700101T000001Z.insi`, '')
  archive.read = () => Promise.reject(new ArchiveError(name, { cause: { name } }))
  const admitting = new LocationWriter({ ...deps, applied: appliedWith('w1') }).admit(settings)
  expect(await admitting.then(Boolean, () => false)).toBe(isAdmitted)
})
