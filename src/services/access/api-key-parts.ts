// What the services need that create, use or revoke API keys.
import type { CommonParts } from '../parts.ts'
import type { Authenticator } from './authenticator.ts'
import type { Revocations } from './revocations.ts'
import type { TokenSecret } from './token-secret.ts'

export interface ApiKeyParts extends CommonParts {
  readonly secret: TokenSecret
  readonly authenticator: Authenticator
  readonly revocations: Revocations
}
