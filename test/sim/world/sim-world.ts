// The types that all nodes of a simulation share.
import type { Clock } from '../../../src/base/clock.ts'
import type { Thresholds } from '../../../src/executor/batch-limits.ts'
import type { Entry } from '../../../src/raft/types.ts'
import type { DurableLog } from '../../../src/replication/ports.ts'
import type { CommittedLog } from '../checks/committed-log.ts'
import type { Application } from '../clients/tenant.ts'
import type { SimClock } from './sim-clock.ts'
import type { Slowness } from './sim-loop.ts'
import type { SimNetwork } from './sim-network.ts'
import type { SimTrace } from './sim-trace.ts'

/** A bug that is added to the program, to prove that the simulation finds it. */
export interface PlantedBug {
  readonly name: string
  /** A seed with which the simulation finds the bug. */
  readonly seed: number
  /** The only application that runs, which saves time. By default, there is none. */
  readonly application?: Application
  /** What the violation must say. */
  readonly symptom?: RegExp
  /** Changes the program. Returns a function that reverts the change. */
  readonly activate?: () => () => void
  readonly wrapLog?: (log: DurableLog) => DurableLog
  /** Changes the entries that the state machine of a process receives. */
  readonly seen?: (entries: readonly Entry[], clock: Clock) => readonly Entry[]
}

export interface SimWorld {
  readonly clock: SimClock
  readonly network: SimNetwork
  readonly trace: SimTrace
  readonly committed: CommittedLog
  readonly bug: PlantedBug | null
  /** An external identity marker for all nodes. By default, each node has its own. */
  readonly marker?: () => string | null
  /** By default, those of real nodes. */
  readonly thresholds?: Thresholds
  /** Gives the nodes a capacity, and listeners. By default, their work takes no processor time. */
  readonly slowness?: Slowness | undefined
}
