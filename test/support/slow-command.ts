// A slow command for a node's record, without the wait.
import type { SlowCommands } from '../../src/services/monitoring/slow-commands.ts'

type Added = Parameters<SlowCommands['add']>[0]

export const slowCommand = (tenantId: number, details: Partial<Added>): Added => ({
  tenantId,
  entity: `tenant ${tenantId}`,
  timeMs: 0,
  durationMs: 100,
  runningMs: 0,
  fullName: 'get',
  address: '',
  clientName: '',
  status: 200,
  requestId: 'a',
  phasesMs: {},
  ...details,
})
