// What a node says about backups that it cannot read, such as those in a volume that only the backup job mounts.
import { silentLog } from '../../../../src/base/log.ts'
import { ProtectionService } from '../../../../src/services/backup/protection.ts'
import type { ProtectionDeps } from '../../../../src/services/backup/protection.ts'

const STORING = { archivedMs: 9, archiver: { problem: null, atMs: 0 } }

const problemWith = (backup: object, logFeed = {}) =>
  new ProtectionService({
    clock: { monotonicMs: () => 0 },
    log: silentLog,
    backup: { location: null, checkedBy: 'the job', archiveLog: false, restore: null, ...backup },
    logFeed: { archivedMs: 0, archiver: null, ...logFeed },
    replicator: { wallTimeMs: 9 },
  } as unknown as ProtectionDeps).current?.problem

test('the cluster is not protected, and the node says what to set', () => {
  expect(problemWith({})).toContain('Set backup.restore to latest, or set backup.archiveLog')
  expect(problemWith({ restore: 'never' })).toContain('backup.restore is never')
})

test('an archiver reads the location instead of the node', () => {
  expect(problemWith({ archiveLog: true })).toBeUndefined()
  expect(problemWith({ archiveLog: true }, STORING)).toBeNull()
})

test.each([null, 'never'])('without backups, nothing is reported if backup.restore is %s', (restore) => {
  expect(problemWith({ checkedBy: null, restore })).toBeUndefined()
})
