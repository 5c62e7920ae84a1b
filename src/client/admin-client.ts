// The client for our own programs, which also administer the cluster. It is not part of the package for applications.
import { InsiClient } from './client.ts'
import { Cluster } from './cluster.ts'
import { Insight } from './insight.ts'
import { Operators } from './operators.ts'
import type { ClientOptions } from './options.ts'
import { HttpClient } from './transport/http.ts'

/** Everything that this class adds to InsiClient requires the root key or an operator key. */
export class AdminClient extends InsiClient {
  readonly insight: Insight
  readonly cluster: Cluster
  readonly operators: Operators

  constructor(options: ClientOptions | HttpClient) {
    const http = options instanceof HttpClient ? options : new HttpClient(options)
    super(http)
    this.insight = new Insight(http)
    this.cluster = new Cluster(http)
    this.operators = new Operators(http)
  }
}
