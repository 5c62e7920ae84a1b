// Authenticates peers with TLS 1.3 and a key that the cluster shares (PSK). There is no unauthenticated mode, because anyone who can connect
// to the peer listener can change data.
import { hkdfSync } from 'node:crypto'
import type { ConnectionOptions, TLSSocket, TlsOptions } from 'node:tls'
import { assert, must } from '../../base/assert.ts'

const KEY_INFO = 'insi peer transport key 1'
const KEY_ID_INFO = 'insi peer transport key id 1'
const KEY_SIZE_BYTES = 32
/** Long enough to tell a few keys apart, but too short to help anyone guess the secret. */
const KEY_ID_SIZE_BYTES = 4
const IDENTITY_PREFIX = 'insi-peer/1/'

/**
 * Shared keys only work with the SHA-256 cipher suites. TLS 1.3 always adds an ephemeral key exchange, so recorded traffic cannot be
 * decrypted if the secret leaks later. None of the TLS 1.2 suites that also do this has AES-GCM with elliptic curves.
 */
const PSK_CIPHERS = 'TLS_AES_128_GCM_SHA256:TLS_CHACHA20_POLY1305_SHA256'
const TLS_VERSION = 'TLSv1.3'

/** For the logs of both sides, because the errors of OpenSSL do not say this. */
export const OTHER_SECRET = 'the peer has a different instance secret. Give all nodes the same instanceSecret'

interface SharedKey {
  readonly key: Buffer
  /** Identifies the key. The connecting side sends it unencrypted. */
  readonly identity: string
}

/** The TLS options for both sides of peer connections. */
export class PeerTls {
  readonly #keys: readonly SharedKey[]
  readonly #unknownKeys = new WeakSet<TLSSocket>()

  /** The first secret is used for outgoing connections. All are accepted, so that the secret can be changed one node at a time. */
  constructor(secrets: readonly string[]) {
    this.#keys = secrets.map(sharedKey)
  }

  /** True if the peer used the ID of an unknown key. */
  namedUnknownKey(socket: TLSSocket): boolean {
    return this.#unknownKeys.has(socket)
  }

  serverOptions(): TlsOptions {
    return {
      minVersion: TLS_VERSION,
      ciphers: PSK_CIPHERS,
      pskCallback: (socket: TLSSocket, identity: string) => {
        const found = this.#keys.find((candidate) => candidate.identity === identity)
        if (found === undefined) this.#unknownKeys.add(socket)
        return found?.key ?? null
      },
    }
  }

  clientOptions(): ConnectionOptions {
    const { key, identity } = must(this.#keys[0], 'the peer transport needs a secret')
    return {
      minVersion: TLS_VERSION,
      ciphers: PSK_CIPHERS,
      rejectUnauthorized: true,
      pskCallback: () => ({ psk: key, identity }),
      // Only called if the peer presents a certificate, which means that it does not have the shared key.
      checkServerIdentity: () => new Error('the peer presented a certificate instead of the shared key'),
    }
  }
}

function sharedKey(secret: string): SharedKey {
  assert(secret.length > 0, 'a peer transport secret is not empty')
  const derive = (info: string, sizeBytes: number): Buffer =>
    Buffer.from(hkdfSync('sha256', secret, new Uint8Array(0), info, sizeBytes))
  return {
    key: derive(KEY_INFO, KEY_SIZE_BYTES),
    identity: IDENTITY_PREFIX + derive(KEY_ID_INFO, KEY_ID_SIZE_BYTES).toString('hex'),
  }
}
