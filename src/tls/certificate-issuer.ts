// Creates keys and certificates, as PEM. Python 3.13 rejects certificates without the key identifiers of RFC 5280, 4.2.1.1 and 4.2.1.2.
import { createPrivateKey, createPublicKey, generateKeyPair } from 'node:crypto'
import { isIP } from 'node:net'
import { promisify } from 'node:util'
import { systemRandom } from '../base/random.ts'
import type { TlsMaterial } from './tls-material.ts'

const KEY_SIZE_BITS = 2048
const ALGORITHM = { name: 'RSASSA-PKCS1-v1_5', hash: 'SHA-256' }

interface Period {
  readonly notBefore: Date
  readonly notAfter: Date
}

/** Loaded only when it is needed, because it would take a tenth of the startup time. */
const library = () => import('@peculiar/x509')

export async function makeKey(): Promise<string> {
  const { privateKey } = await promisify(generateKeyPair)('rsa', { modulusLength: KEY_SIZE_BITS })
  return privateKey.export({ type: 'pkcs8', format: 'pem' })
}

export async function makeAuthority(period: Period): Promise<TlsMaterial> {
  const x509 = await library()
  const key = await makeKey()
  const keys = pairOf(key)
  const cert = await x509.X509CertificateGenerator.createSelfSigned({
    ...period,
    // Clients find the authority by its name, and may trust those of several nodes.
    name: `CN=insi ${systemRandom.uuid()}`,
    keys,
    extensions: [
      new x509.BasicConstraintsExtension(true, undefined, true),
      new x509.KeyUsagesExtension(x509.KeyUsageFlags.keyCertSign, true),
      await x509.SubjectKeyIdentifierExtension.create(keys.publicKey),
    ],
  })
  return { cert: `${cert.toString()}\n`, key }
}

export async function makeCertificate(
  authority: TlsMaterial,
  key: string,
  hosts: readonly string[],
  period: Period,
): Promise<string> {
  const x509 = await library()
  const signer = pairOf(authority.key)
  const cert = await x509.X509CertificateGenerator.create({
    ...period,
    subject: 'CN=insi',
    issuer: new x509.X509Certificate(authority.cert).subjectName,
    publicKey: pairOf(key).publicKey,
    signingKey: signer.privateKey,
    extensions: [
      // Apple's clients require it: https://support.apple.com/en-us/103769
      new x509.ExtendedKeyUsageExtension([x509.ExtendedKeyUsage.serverAuth]),
      new x509.SubjectAlternativeNameExtension(
        hosts.map((value) => ({ type: isIP(value) === 0 ? 'dns' : 'ip', value })),
      ),
      await x509.AuthorityKeyIdentifierExtension.create(signer.publicKey),
    ],
  })
  return cert.toString()
}

function pairOf(key: string) {
  return {
    privateKey: createPrivateKey(key).toCryptoKey(ALGORITHM, false, ['sign']),
    publicKey: createPublicKey(key).toCryptoKey(ALGORITHM, true, ['verify']),
  }
}
