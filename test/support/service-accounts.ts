// Stands in for Kubernetes as the issuer of ServiceAccount tokens.
import { createHash, randomUUID } from 'node:crypto'
import { SignJWT, exportJWK, generateKeyPair } from 'jose'
import type { ServiceAccountsFile } from '../../src/contract/service-accounts.ts'
import { eventually } from './eventually.ts'
import type { ProcessCluster } from './nodes/process-cluster.ts'

export const ISSUER = 'https://kubernetes.default.svc.cluster.local'
export const AUDIENCE = 'insi.test'
const UNKNOWN_OWNER = `${randomUUID()} ${randomUUID()}`

/** The entry in `owners`, from the answer of admin/insight/entity. */
export function ownerIn(answer: unknown): string {
  const { entity } = answer as { entity: { key_uuid: string; data_scope_uuid: string } }
  return `${entity.key_uuid} ${entity.data_scope_uuid}`
}

/** The same for a tenant that the configuration declares, once it exists. */
export const ownerOn = (cluster: ProcessCluster, name: string): Promise<string> =>
  eventually('the tenant exists', async () => {
    const target = `/db/api/v1/admin/insight/entity?root_api_key=${name}`
    const answer = await cluster.call(cluster.nodeIds[0] ?? '', target, { private: true })
    return answer.status === 200 ? ownerIn(answer.json()) : undefined
  })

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

    /** The content of service-accounts.json. `owner` has the IDs for all its tenants. */
    section: (tenants: ServiceAccountsFile['tenants'], owner = UNKNOWN_OWNER): ServiceAccountsFile => ({
      issuer: ISSUER,
      audience: AUDIENCE,
      keys: [key],
      tenants,
      owners: Object.fromEntries(Object.keys(tenants).map((name) => [name, owner])),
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
