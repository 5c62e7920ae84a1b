// What the Redis protocol uses from the rest of the node.
import type { CommandReports } from '../../metrics/plain-reports.ts'
import type { Services, ServicesDeps } from '../../services/services.ts'

export interface RedisDeps extends Pick<
  ServicesDeps,
  'clock' | 'config' | 'log' | 'random' | 'reader' | 'replicator' | 'version'
> {
  readonly nodeId: string
  readonly services: Services
  readonly metrics: Pick<CommandReports, 'onCommand' | 'onServerError' | 'service'>
}
