// A restore raises no alarm while it makes progress, and neither does the first minute of the new cluster.
import { NO_BASE_YET } from '../../../src/contract/cluster-view.ts'
import { RestoreProgress } from '../../../src/recovery/restore-progress.ts'
import { ProtectionService } from '../../../src/services/backup/protection.ts'
import type { ProtectionDeps } from '../../../src/services/backup/protection.ts'
import { RecordingLog } from '../../support/memory/recording-log.ts'
import { VirtualClock } from '../../support/virtual-clock.ts'

let clock: VirtualClock
beforeEach(() => void (clock = new VirtualClock()))

async function pass(seconds: number): Promise<void> {
  const untilMs = clock.monotonicMs() + seconds * 1_000
  clock.after(seconds * 1_000, () => {})
  while (clock.monotonicMs() < untilMs && clock.step()) await new Promise(setImmediate)
}

test('a restore can take any time, but not stand still', async () => {
  const progress = new RestoreProgress(clock)
  expect(progress.isMoving).toBe(false)
  for (let minute = 0; minute < 60; minute++) {
    progress.noteStep()
    await pass(60)
    expect(progress.isMoving).toBe(true)
    progress.noteData()
  }
  await pass(120)
  progress.noteStep()
  expect(progress.isMoving).toBe(false)
})

test('a refusal counts at once, and repeating a failed restore does not hide it', () => {
  const progress = new RestoreProgress(clock)
  const attempt = (): boolean[] => {
    progress.noteRefusal()
    progress.noteStep()
    const before = progress.isMoving
    progress.noteData()
    return [before, progress.isMoving]
  }
  progress.noteStep()
  expect(attempt()).toEqual([false, true])
  expect(attempt()).toEqual([false, false])
})

test.each([
  [60, null],
  [60, NO_BASE_YET],
  [1, 'access is denied'],
])('a new cluster warns after %d s if the problem of the archiver is %s', async (seconds, problem) => {
  const log = new RecordingLog()
  const logFeed = {
    archivedMs: 1,
    get archiver() {
      return { problem, atMs: clock.monotonicMs() }
    },
  }
  const replicator = { status: () => ({ role: 'leader' }) }
  const protection = new ProtectionService({ clock, log, logFeed, replicator, backup: {} } as unknown as ProtectionDeps)
  protection.upkeep.start()
  await pass(seconds - 1)
  expect(log.lines).toEqual([])
  await pass(2)
  expect(log.lines).toMatchObject([{ level: 'warn', message: 'the cluster is not protected' }])
})
