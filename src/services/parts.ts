// What the services of a node depend on.
import type { Clock } from '../base/clock.ts'
import type { Log } from '../base/log.ts'
import type { Random } from '../base/random.ts'
import type { Replicator } from '../peers/replicator.ts'
import type { StateReader } from '../state/state-reader.ts'
import type { Deadlines } from './admission/deadlines.ts'
import type { ClientMemory } from './admission/memory/client-memory.ts'
import type { WorkQueues } from './admission/work-queues.ts'
import type { WorkShares } from './admission/work-shares.ts'
import type { LockWaits } from './requests/lock-waits.ts'
import type { TranslateOperation } from './requests/operation-commands.ts'
import type { Proposer } from './requests/proposer.ts'
import type { ReadGate } from './requests/read-gate.ts'

interface AllParts {
  /** Shows the cluster's time, unless a service says otherwise. */
  readonly clock: Clock
  readonly random: Random
  readonly log: Log
  readonly reader: StateReader
  readonly replicator: Replicator
  readonly proposer: Proposer
  readonly readGate: ReadGate
  readonly commandOf: TranslateOperation
  readonly locks: LockWaits
  readonly memory: ClientMemory
  readonly deadlines: Deadlines
  readonly queues: WorkQueues
  readonly shares: WorkShares
}

export type Parts<Name extends keyof AllParts> = Pick<AllParts, Name>

/** What most services depend on. */
export type CommonParts = Omit<AllParts, 'commandOf' | 'deadlines' | 'queues' | 'locks' | 'memory' | 'shares'>
