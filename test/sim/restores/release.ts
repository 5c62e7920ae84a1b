// The code under test, as the model uses it, so that a test can plant faults in it.
// The model itself only plays the nodes, and the loops that call this code.
import type { Archive } from '../../../src/archive/archive.ts'
import { writeEnd } from '../../../src/archive/catalog/history.ts'
import type { Position } from '../../../src/archive/catalog/history.ts'
import type { Intent } from '../../../src/archive/catalog/origins.ts'
import { Bootstrap } from '../../../src/archive/restoring/bootstrap.ts'
import type { BootstrapSettings, Staged } from '../../../src/archive/restoring/bootstrap.ts'
import type { Replacing } from '../../../src/archive/restoring/replacement.ts'
import type { Plan } from '../../../src/archive/restoring/restore-plan.ts'
import { intentOf } from '../../../src/archive/restoring/start-decision.ts'
import type { Evidence, RestoreSettings } from '../../../src/archive/restoring/start-decision.ts'
import { storeLastWrites } from '../../../src/archive/writing/last-writes.ts'
import type { LastWritesDeps, Page } from '../../../src/archive/writing/last-writes.ts'
import { LocationWatch } from '../../../src/archive/writing/location-watch.ts'
import type { WriterDeps } from '../../../src/archive/writing/location-writer.ts'
import { removeSurplus } from '../../../src/archive/writing/retention.ts'
import { WriterLease } from '../../../src/archive/writing/writer-lease.ts'
import type { Clock } from '../../../src/base/clock.ts'
import type { Span } from '../../../src/contract/backup-stream.ts'

export interface FounderDeps {
  readonly settings: BootstrapSettings
  readonly clock: Clock
  readonly evidence: Evidence
  readonly replacing: Replacing | null
  readonly open: (location: string) => Archive
  readonly indexOf: (name: string) => Promise<number | undefined>
  readonly stage: (location: string, plan: Plan, intent: Intent) => Promise<Staged>
  readonly verify: (plan: Plan) => Promise<void>
}

export type Step =
  { readonly type: 'empty' | 'adopt' | 'continue' } | { readonly type: 'wait'; readonly reason: string }

export interface Writer {
  /** Resolves with false, or rejects, if the cluster must not write. */
  mayWrite(settings: RestoreSettings): Promise<boolean>
  /** What the operator is told. */
  readonly problem: string | undefined
  noteStored(position: Position, span?: Span): Promise<void>
}

export interface Release {
  founder(deps: FounderDeps): () => Promise<Step>
  writer(deps: WriterDeps): Writer
  noteEnd(archive: Archive, cluster: string, timeMs: number): Promise<void>
  prune(archive: Archive, cluster: string, keep: number): Promise<unknown>
  watch(deps: WriterDeps, settings: RestoreSettings): LocationWatch
  stop(deps: LastWritesDeps<Page>): Promise<void>
}

export const bootstrapOf = ({ clock, evidence, indexOf, open, settings, stage, verify }: FounderDeps): Bootstrap =>
  new Bootstrap({
    settings,
    clock,
    open: async (location) => open(location),
    indexOf: (_, name) => indexOf(name),
    reports: () => ({ evidence, objection: null }),
    stage: (_, restore) => stage(restore.location, restore.plan, intentOf(restore, settings.restoreCluster)),
    verify: (_, plan) => verify(plan),
  })

export const CURRENT: Release = {
  founder(deps) {
    const bootstrap = bootstrapOf(deps)
    return () => bootstrap.step(deps.replacing)
  },
  writer(deps) {
    const lease = new WriterLease(deps, () => {})
    return {
      mayWrite: (settings) => lease.renew(settings),
      get problem() {
        return lease.problem
      },
      noteStored: (position, span) => lease.writer.noteStored(position, span),
    }
  },
  noteEnd: writeEnd,
  prune: (archive, cluster, keep) => removeSurplus(archive, { cluster, keep }),
  watch: (deps, settings) => new LocationWatch(deps, settings),
  stop: storeLastWrites,
}
