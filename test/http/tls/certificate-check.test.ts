// Certificates that no connection could use are rejected, with the name of the file and the reason.
import { createPrivateKey, generateKeyPairSync } from 'node:crypto'
import { mkdtemp, rm, writeFile } from 'node:fs/promises'
import os from 'node:os'
import path from 'node:path'
import { systemClock } from '../../../src/base/clock.ts'
import { parseConfig } from '../../../src/config/load.ts'
import { certificateProblem, loadCertificate } from '../../../src/tls/certificate.ts'
import { makeCertificate } from '../../support/certificates.ts'
import { SECRET_LINE, singleNodeFile } from '../../unit/config/cluster-file.ts'

const authority = makeCertificate()
const { cert, key } = makeCertificate({ issuer: authority, hosts: ['localhost'] })
const other = makeCertificate({ issuer: authority, hosts: ['other'] })
const rsa = generateKeyPairSync('rsa', { modulusLength: 2048 }).privateKey
const derOf = (pem: string): Buffer => Buffer.from(pem.replaceAll(/-----.*-----|\s/g, ''), 'base64')
const encrypted = createPrivateKey(key).export({
  type: 'pkcs8',
  format: 'pem',
  cipher: 'aes-256-cbc',
  passphrase: 'secret',
})

let directory: string
beforeAll(async () => {
  directory = await mkdtemp(path.join(os.tmpdir(), 'insi-certificate-'))
})
afterAll(() => rm(directory, { recursive: true }))

/** What --check and the start of a node say about these files. */
async function outcomes(certificate: string | Buffer, privateKey: string | Buffer): Promise<unknown[]> {
  const files = { cert: path.join(directory, 'tls.crt'), key: path.join(directory, 'tls.key') }
  await writeFile(files.cert, certificate)
  await writeFile(files.key, privateKey)
  const text = singleNodeFile(SECRET_LINE, `tls: { cert: ${files.cert}, key: ${files.key} }`)
  const { config } = parseConfig(text, { path: 'cluster.yaml' })
  const all = [certificateProblem(config, systemClock), loadCertificate(config, directory, systemClock)]
  return Promise.all(all.map((one) => one.catch((error: unknown) => (error as Error).message)))
}

test.each<[what: string, file: string, reason: string, certificate: string | Buffer, privateKey: string | Buffer]>([
  [
    'a key of another type',
    'tls.key',
    'does not belong to the certificate in',
    cert,
    rsa.export({ type: 'pkcs8', format: 'pem' }),
  ],
  ['the key of another certificate', 'tls.key', 'does not belong to the certificate in', cert, authority.key],
  ['a chain that starts with the authority', 'tls.crt', 'wrong order', authority.cert + cert, key],
  [
    'certificates without a line break between them',
    'tls.crt',
    'a line break is missing',
    cert.trim() + authority.cert,
    key,
  ],
  ['a key and a certificate without a line break', 'tls.key', 'a line break is missing', cert, key.trim() + cert],
  ['certificates of several servers', 'tls.crt', 'certificates of several servers', other.cert + cert, key],
  ['a key with a passphrase', 'tls.key', 'openssl pkey -in', cert, encrypted],
  ['a certificate in DER format', 'tls.crt', 'not in PEM format', derOf(cert), key],
  ['a key in DER format', 'tls.key', 'not in PEM format', cert, derOf(key)],
  ['empty files', 'tls.crt', 'is empty', '', '\n'],
  ['files that were swapped', 'tls.crt', 'contains no certificate', key, cert],
  ['an indented certificate', 'tls.crt', 'on a line of its own', cert.replaceAll(/^/gm, '  '), key],
  ['a key with \\n instead of line breaks', 'tls.key', 'on a line of its own', cert, key.replaceAll('\n', '\\n')],
  ['a truncated key', 'tls.key', 'the key is invalid', cert, key.replace(/\n.{30}/, '\n')],
])('%s: the error names %s and says "%s"', async (_what, file, reason, certificate, privateKey) => {
  for (const outcome of await outcomes(certificate, privateKey)) {
    expect(outcome).toContain(`${path.join(directory, file)}: `)
    expect(outcome).toContain(reason)
  }
})

test.each([
  ['a chain', cert + authority.cert, key],
  ['both in the same file', cert + key, cert + key],
  ['both in the same file, the key first', key + cert, key + cert],
  ['Windows line breaks and a byte order mark', `\uFEFF${cert.replaceAll('\n', '\r\n')}`, key.replaceAll('\n', '\r\n')],
])('%s is accepted', async (_what, certificate, privateKey) => {
  expect(await outcomes(certificate, privateKey)).toEqual([null, { cert: certificate, key: privateKey }])
})
