// Known bugs in writing behind that a test can add to the program, to prove that the simulation finds them.
import { BackupService } from '../../src/services/backup/backups.ts'
import { StateReader } from '../../src/state/state-reader.ts'
import { WriteBehindStore } from '../../src/storage/write-behind.ts'
import { largeCommits } from './clients/large-commits.ts'
import { replaceMethod } from './replace-method.ts'
import type { PlantedBug } from './world/sim-world.ts'

const STORE = WriteBehindStore.prototype

export const PLANTED_STORE_BUGS: readonly PlantedBug[] = [
  {
    name: 'snapshot only iterates over what has been written',
    seed: 9,
    symptom: /damaged records/,
    activate: () =>
      replaceMethod(STORE, 'snapshot', (snapshot) => {
        return function withOldIterators(this: WriteBehindStore) {
          const written = this.behind.snapshot()
          return { ...snapshot.call(this), iterate: (range) => written.iterate(range) }
        }
      }),
  },
  {
    name: 'backup lacks what has not been written',
    seed: 10,
    application: largeCommits,
    symptom: /in a backup has an old value|a visible half/,
    activate: () => {
      let beginningCount = 0
      const undo = replaceMethod(BackupService.prototype, 'begin', (begin) => {
        return function counting(this: BackupService, ...args) {
          beginningCount += 1
          return begin.apply(this, args).finally(() => (beginningCount -= 1))
        }
      })
      const undoToo = replaceMethod(STORE, 'snapshot', (snapshot) => {
        return function onlyWritten(this: WriteBehindStore) {
          return beginningCount > 0 ? this.behind.snapshot() : snapshot.call(this)
        }
      })
      return () => [undo, undoToo].forEach((one) => one())
    },
  },
  {
    name: 'scan does not wait for what has not been written',
    seed: 1,
    symptom: /but a sequential store returns/,
    activate: () =>
      replaceMethod(STORE, 'scan', () => {
        return function atOnce(this: WriteBehindStore, range) {
          return this.behind.scan(range)
        }
      }),
  },
  {
    name: 'log truncated after a sync that leaves out what has not been written',
    seed: 6,
    symptom: /has lost data/,
    activate: () =>
      replaceMethod(STORE, 'batch', (batch) => {
        return async function syncOnly(this: WriteBehindStore, ops, { sync }) {
          await batch.call(this, ops, { sync: false })
          if (sync) await this.behind.batch([], { sync })
        }
      }),
  },
  {
    name: 'thread does not wait for what has not been written',
    seed: 32,
    application: largeCommits,
    symptom: /a lost write|an old value|a visible half/,
    activate: () => replaceMethod(StateReader.prototype, 'written', () => () => undefined),
  },
]
