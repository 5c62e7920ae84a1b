// Says up to when the cluster could be restored, and why not further.
import type { Protection } from '../../contract/node-routes.ts'

export class ProtectionService {
  /** Undefined if this node does not know. */
  get current(): Protection | undefined {
    return undefined
  }
}
