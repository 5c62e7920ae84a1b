import { mkdir, mkdtemp, readdir, rm, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { backupName } from '../../../../src/archive/archive.ts'
import { clusterTimeOf, wallTimeOf } from '../../../../src/archive/catalog/excess-marks.ts'
import { readExcesses } from '../../../../src/archive/catalog/history.ts'
import { DirectoryArchive } from '../../../../src/archive/directory-archive.ts'
import { surveyPlace } from '../../../../src/archive/restoring/bootstrap.ts'
import { NO_EVIDENCE, decideStart } from '../../../../src/archive/restoring/start-decision.ts'
import { ExcessRecorder } from '../../../../src/archive/writing/excess-recorder.ts'
import { removeSurplus } from '../../../../src/archive/writing/retention.ts'
import { planReplay } from '../../../../src/recovery/replay-plan.ts'

const START_MS = Date.UTC(2026, 0)
const at = (seconds: number): number => START_MS + seconds * 1_000

/** Each page is the cluster's time and its excess, in seconds. */
async function marksAfter(...pages: (readonly [number, number?])[]) {
  const directory = await mkdtemp(`${tmpdir()}/insi-excess-`)
  try {
    const archive = new DirectoryArchive(directory)
    await new ExcessRecorder(archive, 'aaaaaaaa', undefined).note(
      pages.map(([time, excess], index) => ({
        through: index + 1,
        timeMs: at(time),
        excessMs: excess && excess * 1_000,
      })),
    )
    return await readExcesses(archive, 'aaaaaaaa')
  } finally {
    await rm(directory, { recursive: true })
  }
}

test('clocks that agree leave no mark, even across an outage', async () => {
  expect(await marksAfter([0, 0], [5], [9_000, 0])).toEqual([])
})

test('one mark covers a shrinking excess, and only the time with wrong clocks is unknown', async () => {
  const marks = await marksAfter([10, 0], [7_211, 0], [7_220, 7_200], [8_219, 7_199])
  expect(marks).toHaveLength(1)
  expect([10, 15, 20, 1_020, 9e6].map((time) => clusterTimeOf(marks, at(time)))).toEqual([
    at(10),
    marks[0],
    at(7_220),
    at(8_219),
    at(9e6),
  ])
  expect(wallTimeOf(marks, { through: 4, timeMs: at(8_219) })).toBe(at(1_020))
  expect(wallTimeOf(marks, { through: 2, timeMs: at(7_211) })).toBe(at(20))
})

test('times on both sides of a stop that removed the excess are known', async () => {
  const marks = await marksAfter([7_200, 7_200], [9_198, 7_198], [9_300, 0])
  expect([1_000, 5_000, 9_400].map((time) => clusterTimeOf(marks, at(time)))).toEqual([at(8_199), marks[1], at(9_400)])
})

test('what an earlier release has archived since the jump is unknown', async () => {
  const marks = await marksAfter([10], [7_211], [12_000], [17_000, 7_190])
  expect([5, 9_000].map((time) => clusterTimeOf(marks, at(time)))).toEqual([at(5), marks[0]])
})

test('without a mark, a log that ends in the future refuses the times between its jump and now', async () => {
  const directory = await mkdtemp(`${tmpdir()}/insi-excess-`)
  const nowMs = Date.now()
  const hour = (hours: number): number => nowMs + hours * 3_600_000
  const plan = (hours: number) => planReplay(`${directory}/`, null, { timeMs: hour(hours) })
  try {
    await mkdir(`${directory}/log`)
    for (const name of [`1-1-${hour(-3)}.base`, `1-2-${hour(-2)}.log`, `2-3-${hour(4)}.log`, `3-4-${hour(5)}.log`])
      await writeFile(`${directory}/log/aaaaaaaa-${name}`, '')
    await expect(plan(-1)).rejects.toThrow(new RegExp(`in the future.*--at ${new Date(hour(-2)).toISOString()}`))
    for (const hours of [-2, 4.5]) expect(await plan(hours)).toMatchObject({ timeMs: hour(hours) })
    const own = await surveyPlace(new DirectoryArchive(directory), 'here/')
    const unset = { owner: null, restoreCluster: null, source: null, hasSource: false, objection: null, staged: null }
    const start = (hours: number) =>
      decideStart({ ...unset, own, nowMs, restore: hour(hours), evidence: NO_EVIDENCE, silentMs: () => Infinity })
    expect(start(-1)).toMatchObject({ type: 'wait', reason: expect.stringMatching(/in the future.*backup.restore=/) })
    for (const hours of [-2, 4.5]) expect(start(hours).type).toBe('restore')
  } finally {
    await rm(directory, { recursive: true })
  }
})

test('the log after the oldest backup stays although the clocks were briefly two days behind', async () => {
  const directory = await mkdtemp(`${tmpdir()}/insi-excess-`)
  const hour = (hours: number): number => at(hours * 3_600)
  const archive = new DirectoryArchive(directory)
  const log = [1, 2, 3, 4].flatMap((day) => [
    `aaaaaaaa-${day}-${day}-${hour(24 * day + 1)}.base`,
    `aaaaaaaa-${day}-${day + 1}-${hour(24 * day + 2)}.log`,
  ])
  try {
    await mkdir(`${directory}/log`)
    for (const name of log) await writeFile(`${directory}/log/${name}`, '')
    for (const day of [2, 3, 4]) {
      const createdAt = new Date(hour(24 * day)).toISOString()
      await writeFile(`${directory}/${backupName({ clusterId: 'aaaaaaaa', createdAt })}`, '')
    }
    await new ExcessRecorder(archive, 'aaaaaaaa', undefined).note(
      [0, 48, 0].map((hours, step) => ({ through: 5, timeMs: hour(100) + step, excessMs: hours * 3_600_000 })),
    )
    await removeSurplus(archive, { cluster: 'aaaaaaaa', keep: 2 })
    expect((await readdir(`${directory}/log`)).sort()).toEqual(log.slice(2))
  } finally {
    await rm(directory, { recursive: true })
  }
})
