// The client of our own programs, which can also administer the cluster.
import { AdminClient } from '../../src/client/admin-client.ts'
import type { EndpointOptions } from '../../src/client/options.ts'

export const connectAdmin = (endpoint: EndpointOptions, apiKey: string): AdminClient =>
  new AdminClient({ endpoints: [endpoint], apiKey })
