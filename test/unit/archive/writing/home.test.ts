// Which changes of addresses a location follows, and which it takes for a clone.
import { readHistory, readMarks, writeMark, writeRecord } from '../../../../src/archive/catalog/history.ts'
import { LocationWatch } from '../../../../src/archive/writing/location-watch.ts'
import { Elsewhere, LocationWriter } from '../../../../src/archive/writing/location-writer.ts'
import type { WriterDeps } from '../../../../src/archive/writing/location-writer.ts'
import { systemClock as clock } from '../../../../src/base/clock.ts'
import { Storage } from '../../../sim/restores/storage.ts'

// Each letter is a member, and its digit is its site. The cluster begins as `a1 b1 c1`. A writer with `?` has never had a leader.
test.each([
  ['nodes can move one at a time', ['a2 b1 c1', 'a2 b2 c1', 'a2 b2 c2'], [true, true, true]],
  ['a quorum of clones is refused', ['a2 b2 c2', 'a2 b2 c1', 'a1 b1 c1'], [false, false, true]],
  ['new members are admitted, but not clones of the former ones', ['d2 e2 f2', 'a3 b3 c3'], [true, false]],
  ['a clone with new members is refused', ['a2 d2 e2'], [false]],
  ['a copy that was never accepted records no address', ['a2 b1 c1?', 'a2 b2 c1'], [true, false]],
])('%s', async (_, writers, expected) => {
  const storage = new Storage()
  storage.put('history/aaaaaaaa.hosts', '')
  const archive = storage.archive('', async () => {})
  const admitted: boolean[] = []
  for (const writer of ['a1 b1 c1', ...writers]) {
    const members = writer.split(' ').map((one) => [one.slice(0, 1), one.slice(0, 2)] as const)
    const hosts = () => ({ members, hasHadLeader: !writer.endsWith('?') })
    const deps = { archive, clock, cluster: 'aaaaaaaa', owner: null, origins: async () => [], hosts }
    const admitting = new LocationWriter(deps).admit({ restore: null, restoreCluster: null })
    admitted.push(
      await admitting.then(Boolean, (error: unknown) => (error instanceof Elsewhere ? false : Promise.reject(error))),
    )
  }
  expect(admitted).toEqual([true, ...expected])
})

test('an archiver that keeps running follows a move and reports it, and its signs of life only keep clones out', async () => {
  const storage = new Storage()
  storage.put('history/aaaaaaaa.hosts', '')
  storage.put(`log/aaaaaaaa-1-2-${clock.nowMs() + 3_600_000}.log`, '')
  const settings = { restore: null, restoreCluster: null }
  const warnings: string[] = []
  const writerAt = (site: { address: string }) =>
    new LocationWriter({
      archive: storage.archive('', async () => {}),
      clock,
      cluster: 'aaaaaaaa',
      owner: null,
      origins: async () => [],
      hosts: () => ({ members: [['a', site.address]], hasHadLeader: true }),
      applied: async () => ({ through: 2, spans: [], isCurrent: true }),
      readSpans: async () => [],
      onMove: (warning) => warnings.push(warning),
    })
  const site = { address: 'old:1' }
  const archiver = writerAt(site)
  await archiver.admit(settings)
  site.address = 'new:1'
  await archiver.confirm(settings)
  await writerAt(site).admit(settings)
  await expect(writerAt({ address: 'clone:1' }).admit(settings)).rejects.toThrow(Elsewhere)
  expect(warnings).toEqual([expect.stringContaining('old:1')])
})

test('a node that starts after a move does not look like a running original to its own programs', async () => {
  const cluster = 'aaaaaaaa'
  const timeMs = clock.nowMs() + 3_600_000
  const storage = new Storage()
  storage.put(`history/${cluster}.hosts`, 'a old:1\n')
  storage.put(`log/${cluster}-1-2-${timeMs}.log`, '')
  const archive = storage.archive('', async () => {})
  await writeMark(archive, { cluster, kind: 'stop', through: 2, timeMs, voter: { nodeId: 'a', count: 1 } })
  const settings = { restore: null, restoreCluster: null }
  for (const hasHadLeader of [false, true]) {
    const deps: WriterDeps = {
      archive,
      clock,
      cluster,
      owner: null,
      origins: async () => [],
      hosts: () => ({ members: [['a', 'new:1']], hasHadLeader }),
      applied: async () => ({ through: 2, spans: [], isCurrent: hasHadLeader }),
      readSpans: async () => [],
    }
    const isNoted = await new LocationWatch(deps, settings).noteStart('a')
    expect(await new LocationWriter(deps).admit(settings)).toMatchObject({ self: { cluster } })
    expect(isNoted).toBe(hasHadLeader)
  }
  expect(await readMarks(archive, cluster)).toEqual([])
})

test('only the original calls off its replacement, and a clone does not', async () => {
  const cluster = 'aaaaaaaa'
  const storage = new Storage()
  storage.put(`history/${cluster}.hosts`, 'a old:1\n')
  storage.put(`log/${cluster}-1-2-1000.log`, '')
  const archive = storage.archive('', async () => {})
  const record = { cluster, owner: 'shop', parent: null, askedMs: null, replaced: {} }
  await writeRecord(archive, record)
  const replacement = { cluster: 'bbbbbbbb', parent: cluster, replacing: cluster, replaced: { [cluster]: 1_000 } }
  await writeRecord(archive, { ...record, ...replacement })
  async function clustersAfterLook(address: string, through: number): Promise<string[]> {
    const deps: WriterDeps = {
      archive,
      clock,
      cluster,
      owner: null,
      origins: async () => [],
      hosts: () => ({ members: [['a', address]], hasHadLeader: true }),
      applied: async () => ({ through, spans: [], isCurrent: true }),
      readSpans: async () => [],
    }
    await new LocationWatch(deps, { restore: null, restoreCluster: null }).look()
    return (await readHistory(archive)).records.map((one) => one.cluster)
  }
  expect(await clustersAfterLook('clone:1', 1)).toEqual([cluster, replacement.cluster])
  expect(await clustersAfterLook('old:1', 2)).toEqual([cluster])
})
