// Locations of a cluster whose disks went back in time. Version 0.5.0 has stored both of its histories there.
import { mkdtemp, rm, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { backupName } from '../../../../src/archive/archive.ts'
import { writeMark, writeRecord, writeUndone } from '../../../../src/archive/catalog/history.ts'
import { detailsOf, originsOf } from '../../../../src/archive/catalog/origins.ts'
import { survey } from '../../../../src/archive/catalog/survey.ts'
import { WENT_BACK, losslessSuccessorOf } from '../../../../src/archive/catalog/timelines.ts'
import { DirectoryArchive } from '../../../../src/archive/directory-archive.ts'
import { encodePage } from '../../../../src/archive/formats/log-page.ts'
import { chooseReplacement } from '../../../../src/archive/restoring/replacement.ts'
import { planAtTime, planLatest } from '../../../../src/archive/restoring/restore-plan.ts'
import { LogWriter } from '../../../../src/archive/writing/log-writer.ts'
import { recordOf } from '../../../../src/archive/writing/writer-verdict.ts'
import { must } from '../../../../src/base/assert.ts'
import { timeText } from '../../../../src/base/time-text.ts'
import type { AuditEntry } from '../../../../src/contract/insight-routes.ts'

const cluster = 'aaaaaaaa'
let place: string
beforeEach(async () => void (place = await mkdtemp(`${tmpdir()}/insi-mixed-`)))
afterEach(() => rm(place, { recursive: true }))

/** A segment, or without entries a base backup. */
function put(after: number, through: number, seconds: number, kind: 'command' | 'noop' = 'command'): Promise<void> {
  const folder = new DirectoryArchive(`${place}/log`)
  const writer = new LogWriter({
    folder,
    read: () => Promise.reject(new Error('no files')),
    onGone() {},
    signal: new AbortController().signal,
  })
  const object = { cluster, after, through, timeMs: seconds * 1_000, kind: after === through ? 'base' : 'log' }
  const entries = Array.from({ length: through - after }, () => ({ index: 0, term: 1, kind, data: Buffer.alloc(0) }))
  return writer.write(object, [encodePage({ ...object, clusterId: cluster, stateHash: null, files: [] }, entries)])
}

/** The plan for `latest`, or those of the choices that its refusal offers. */
async function plans(newestIndex?: number) {
  const { clusters } = await survey(new DirectoryArchive(place), { depth: 'outline', indexOf: async () => newestIndex })
  const head = must(clusters[0], 'there is a cluster')
  const latest = planLatest(clusters, head)
  return 'problem' in latest ? latest.timesMs.map((timeMs) => planAtTime(clusters, head, timeMs)) : latest
}

test('each choice restores one history, until the new one has outgrown the old one', async () => {
  await Promise.all([put(1, 1, 10), put(1, 20, 20), put(20, 50, 30), put(12, 12, 60), put(12, 20, 70)])
  expect(await plans()).toMatchObject([
    { base: { through: 1 }, segments: [{ timeMs: 20_000 }, { timeMs: 30_000 }] },
    { base: { through: 12 }, segments: [{ timeMs: 70_000 }] },
  ])
  await put(20, 60, 80)
  expect(await plans()).toMatchObject({ base: { through: 12 }, segments: [{ timeMs: 70_000 }, { timeMs: 80_000 }] })
})

test('the empty entries of a stopping node are no second history', async () => {
  await Promise.all([put(1, 1, 10), put(1, 20, 20), put(22, 22, 40), put(20, 24, 20, 'noop')])
  expect(await plans()).toMatchObject({ base: { through: 22 }, segments: [{ through: 24 }] })
})

test('an older backup with more entries is only a choice', async () => {
  const names = [10_000, 60_000].map((ms) => backupName({ clusterId: cluster, createdAt: new Date(ms).toISOString() }))
  for (const name of names) await writeFile(`${place}/${name}`, '')
  await writeMark(new DirectoryArchive(place), { cluster, kind: 'stored', through: 50, timeMs: 10_000 })
  expect(await plans(20)).toMatchObject(names.map((name) => ({ name })))
})

describe('with the entries up to 50 in the location', () => {
  beforeEach(() => Promise.all([put(1, 1, 10), put(1, 50, 30)]))

  /** What a restore chooses after a new cluster has begun at this entry, and has stored nothing yet. */
  async function afterRecoveryAt(through: number) {
    const archive = new DirectoryArchive(place)
    const kept = detailsOf({ clusterId: cluster, createdAt: timeText(20_000), index: through })
    const details: AuditEntry['details'] = { former_cluster_id: cluster, ...kept }
    const origins = originsOf([{ id: 1_000, time: timeText(40_000), details } as AuditEntry])
    const applicant = { cluster: 'bbbbbbbb', owner: null, origins, settings: { restore: null, restoreCluster: null } }
    await writeRecord(archive, recordOf((await survey(archive)).clusters, applicant, 40_000))
    const { clusters } = await survey(archive)
    const named = (id: string) =>
      must(
        clusters.find((one) => one.cluster === id),
        'it is stored',
      )
    return { latest: planLatest(clusters, named('bbbbbbbb')), old: losslessSuccessorOf(clusters, named(cluster)) }
  }

  test('a recovered snapshot is restored without later writes, and the old cluster can still be chosen', async () => {
    expect(await afterRecoveryAt(20)).toMatchObject({ latest: { through: 20 }, old: { cluster } })
  })

  test.each([50, 52])('a survivor with %i entries is restored from all that is stored', async (through) => {
    expect(await afterRecoveryAt(through)).toMatchObject({
      latest: { reachedMs: 30_000 },
      old: { cluster: 'bbbbbbbb' },
    })
  })

  test.each([20, 50, 60])('entry %i of the second history is not taken for that of the first', async (through) => {
    await writeUndone(new DirectoryArchive(place), cluster, 50)
    const latest = { problem: expect.stringContaining('began with is not there') }
    expect(await afterRecoveryAt(through)).toMatchObject({ latest, old: { cluster } })
  })

  test('a cluster that went back in time is only replaced if its disks are lost', async () => {
    await writeUndone(new DirectoryArchive(place), cluster, 50)
    const own = { ...(await survey(new DirectoryArchive(place))), location: place }
    const choose = (heldThrough: number) =>
      chooseReplacement({ own, owner: null, place: own }, { cluster, heldThrough, target: 25_000, isTrial: true })
    expect([20, 60, 0].map(choose)).toMatchObject([WENT_BACK, WENT_BACK, { head: { cluster } }])
  })
})
