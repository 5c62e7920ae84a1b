// The parts that a node passes to its services to watch itself and its machine, for tests that do not need them.
import type { Clock } from '../../../src/base/clock.ts'
import { ClusterHistory } from '../../../src/services/monitoring/cluster-history.ts'
import type { ServicesDeps } from '../../../src/services/services.ts'

type Watching = Pick<
  ServicesDeps,
  'heapBytes' | 'history' | 'liveMembers' | 'machineLoad' | 'onDamage' | 'rateObserver'
>

export function unwatched(clock: Clock): Watching {
  return {
    heapBytes: 4 * 1024 ** 3,
    history: new ClusterHistory(clock),
    liveMembers: () => null,
    machineLoad: async () => ({ cpuCores: null, diskFreeBytes: null }),
    onDamage: () => {},
    rateObserver: { onLimited: () => {}, onRateTokenRequest: () => {} },
  }
}
