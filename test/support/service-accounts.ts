// Stands in for Kubernetes as the issuer of ServiceAccount tokens.
import { createHash, randomUUID } from 'node:crypto'
import { SignJWT, exportJWK, generateKeyPair } from 'jose'
import type { ServiceAccountsFile } from '../../src/contract/service-accounts.ts'

export const ISSUER = 'https://kubernetes.default.svc.cluster.local'
export const AUDIENCE = 'insi.test'

export interface TokenOptions {
  /** When it is issued. */
  readonly nowMs?: number
  readonly lifetimeMs?: number
  /** Replace those of Kubernetes. Undefined removes one. */
  readonly claims?: Readonly<Record<string, unknown>>
  readonly header?: Readonly<Record<string, unknown>>
}

export type TestIssuer = Awaited<ReturnType<typeof testIssuer>>

export async function testIssuer(alg: 'ES256' | 'PS256' | 'RS256' = 'ES256') {
  const { privateKey, publicKey } = await generateKeyPair(alg)
  const jwk = await exportJWK(publicKey)
  const kid = createHash('sha256').update(JSON.stringify(jwk)).digest('base64url')
  const key = { use: 'sig', kid, alg, ...jwk } as ServiceAccountsFile['keys'][number]
  return {
    key,

    /** The content of service-accounts.json. */
    section: (tenants: ServiceAccountsFile['tenants']): ServiceAccountsFile => ({
      issuer: ISSUER,
      audience: AUDIENCE,
      keys: [key],
      tenants,
    }),

    /** Has the claims of a pod's projected token. */
    token(namespace: string, name: string, options: TokenOptions = {}): Promise<string> {
      const { claims, header, lifetimeMs = 3_600_000, nowMs = Date.now() } = options
      const issuedAt = Math.floor(nowMs / 1000)
      const object = (objectName: string) => ({ name: objectName, uid: randomUUID() })
      return new SignJWT({
        aud: [AUDIENCE],
        exp: issuedAt + Math.ceil(lifetimeMs / 1000),
        iat: issuedAt,
        iss: ISSUER,
        jti: randomUUID(),
        'kubernetes.io': {
          namespace,
          node: object('worker-1'),
          pod: object(`${name}-7c9d8f6b5d-x2k4q`),
          serviceaccount: object(name),
        },
        nbf: issuedAt,
        sub: `system:serviceaccount:${namespace}:${name}`,
        ...claims,
      })
        .setProtectedHeader({ alg, kid, ...header })
        .sign(privateKey)
    },
  }
}
