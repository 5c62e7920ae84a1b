// Loads the certificate of the HTTP listeners. If TLS is required but no files are configured, the node generates its own certificate
// before it starts listening. It is kept in the data directory so that clients can trust it. The file also contains the authority that signed
// it, so clients that trust a copy of the file also trust renewed certificates. Certificates of earlier releases had no authority. They are
// kept until they expire, because such clients would reject any other certificate.
import { X509Certificate, createPrivateKey, sign, verify } from 'node:crypto'
import { existsSync } from 'node:fs'
import { mkdtemp, readFile, rename, rm, writeFile } from 'node:fs/promises'
import path from 'node:path'
import type { Clock, Timer } from '../base/clock.ts'
import { InsiError, messageOf } from '../base/errors.ts'
import { makeDirectory, replaceFile, syncDirectory } from '../base/files.ts'
import type { Config } from '../config/config.ts'
import { ConfigError } from '../config/faults.ts'
import { checkPair } from './certificate-check.ts'
import { makeAuthority, makeCertificate, makeKey } from './certificate-issuer.ts'
import { CertificateValidity } from './certificate-validity.ts'
import type { TlsMaterial } from './tls-material.ts'

type WallClock = Pick<Clock, 'nowMs'>

const CERT_FILE = 'server.crt'
const KEY_FILE = 'server.key'
const AUTHORITY_KEY_FILE = 'ca.key'
const CERTIFICATE = /-----BEGIN CERTIFICATE-----[^]*?-----END CERTIFICATE-----/g
/** Apple's clients accept at most 825 days: https://support.apple.com/en-us/103769 */
const VALID_DAYS = 820
/** Otherwise, a client whose clock is behind would reject a new certificate. */
const EARLY_DAYS = 1
const AUTHORITY_VALID_DAYS = 3_650
const RENEWAL_CHECK_INTERVAL_MS = 3_600_000
const MS_PER_DAY = 86_400_000
const KEY_FILE_MODE = 0o600

/**
 * Returns null if the listeners use plain HTTP. A generated certificate is stored in `directory`, or in insiHome/keys if the configuration
 * points there.
 */
export async function loadCertificate(config: Config, directory: string, clock: Clock): Promise<TlsMaterial | null> {
  if (config.tls !== null) {
    const keys = sharedDirectoryOf(config)
    if (keys !== null) {
      await makeSharedPair(config, keys, clock)
      await renew(config, keys, clock)
    }
    const configured = await readPair(config.tls.cert, config.tls.key)
    checkPair(configured, config.tls)
    return configured
  }
  if (!config.serverMustUseTls) return null
  const files = { cert: path.join(directory, CERT_FILE), key: path.join(directory, KEY_FILE) }
  await renew(config, directory, clock)
  const kept = await readPair(files.cert, files.key).catch(() => null)
  if (kept !== null && isIntact(kept) && certificateEndMs(kept) > clock.nowMs()) return kept
  const made = await makePair(config, clock)
  await makeDirectory(directory)
  await replaceFile(path.join(directory, AUTHORITY_KEY_FILE), made.authorityKey)
  await replaceFile(files.key, made.key)
  await replaceFile(files.cert, made.cert)
  return { cert: made.cert, key: made.key }
}

/** Renews a generated certificate while the node runs. `use` does not get one in insiHome/keys, because configured files are watched. */
export function keepRenewed(
  config: Config,
  directory: string,
  clock: Clock,
  use: (renewed: TlsMaterial) => void,
): Timer {
  const generated = config.tls === null ? directory : sharedDirectoryOf(config)
  // A clock that jumps ahead would give a certificate that no client accepts yet.
  const originMs = clock.nowMs() - clock.monotonicMs()
  const steady = { nowMs: () => Math.min(clock.nowMs(), originMs + clock.monotonicMs()) }
  const check = async (): Promise<void> => {
    const renewed = generated === null ? null : await renew(config, generated, steady)
    if (renewed !== null && config.tls === null) use(renewed)
  }
  return clock.every(RENEWAL_CHECK_INTERVAL_MS, () => void check(), { unref: true })
}

/** insiHome/keys, if the configuration points there. */
function sharedDirectoryOf({ insiHome, tls }: Config): string | null {
  const keys = path.join(insiHome, 'keys')
  return tls?.cert === path.join(keys, CERT_FILE) && tls.key === path.join(keys, KEY_FILE) ? keys : null
}

/**
 * Replaces a generated certificate in the second half of its life, if its authority is still valid. Also replaces one that was renewed while
 * the clock was far ahead. The key stays the same, so several nodes can do this at once. Returns null if nothing has changed.
 */
async function renew(config: Config, directory: string, clock: WallClock): Promise<TlsMaterial | null> {
  const file = path.join(directory, CERT_FILE)
  try {
    const { cert, key } = await readPair(file, path.join(directory, KEY_FILE))
    const leftDays = (certificateEndMs({ cert, key }) - clock.nowMs()) / MS_PER_DAY
    if (leftDays > VALID_DAYS / 2 && leftDays <= VALID_DAYS + EARLY_DAYS) return null
    const authority = { cert: authorityOf(cert), key: await readFile(path.join(directory, AUTHORITY_KEY_FILE), 'utf8') }
    const parsed = new X509Certificate(authority.cert)
    const isOurs = parsed.checkPrivateKey(createPrivateKey(authority.key)) && isIntact({ cert, key })
    const { notAfter } = periodOf(clock, VALID_DAYS)
    if (!isOurs || parsed.validToDate < notAfter || parsed.validFromDate.getTime() > clock.nowMs()) return null
    const renewed = { cert: await issue(config, authority, key, clock), key }
    await replaceFile(file, renewed.cert)
    return renewed
  } catch {
    // There is no certificate yet, its authority is unknown, or the files are read-only. The current certificate stays in use.
    return null
  }
}

/** Creates `keys` with a certificate unless it exists. If several nodes do this at once, they all use the first certificate. */
async function makeSharedPair(config: Config, keys: string, clock: Clock): Promise<void> {
  if (existsSync(keys)) return
  const made = await makePair(config, clock)
  await makeDirectory(config.insiHome)
  const own = await mkdtemp(`${keys}.new-`)
  await writeFile(path.join(own, AUTHORITY_KEY_FILE), made.authorityKey, { mode: KEY_FILE_MODE, flush: true })
  await writeFile(path.join(own, KEY_FILE), made.key, { mode: KEY_FILE_MODE, flush: true })
  await writeFile(path.join(own, CERT_FILE), made.cert, { mode: KEY_FILE_MODE, flush: true })
  await syncDirectory(own)
  try {
    await rename(own, keys)
  } catch (error) {
    await rm(own, { recursive: true })
    if (!existsSync(keys)) throw error
  }
  await syncDirectory(path.dirname(keys))
}

/** Whether a generated certificate and its key are undamaged. The node could not start with damaged ones. */
function isIntact({ cert, key }: TlsMaterial): boolean {
  try {
    const certificate = new X509Certificate(cert)
    const text = Buffer.from('insi')
    return (
      certificate.verify(new X509Certificate(authorityOf(cert)).publicKey) &&
      verify('sha256', text, certificate.publicKey, sign('sha256', text, key))
    )
  } catch {
    return false
  }
}

/** The last certificate in the file. Certificates of earlier releases signed themselves. */
function authorityOf(cert: string): string {
  return cert.match(CERTIFICATE)?.at(-1) ?? ''
}

/** When a generated certificate expires, in milliseconds since the epoch. Its authority lasts longer. */
function certificateEndMs({ cert }: TlsMaterial): number {
  return new X509Certificate(cert).validToDate.getTime()
}

/**
 * Returns the problem with the configured certificate, if any: it is not valid now, or its files cannot be read, perhaps because they are on another
 * machine. Rejects with a ConfigError if no node could use it.
 */
export async function certificateProblem({ tls }: Config, clock: Clock): Promise<string | null> {
  if (tls === null) return null
  try {
    const found = await readPair(tls.cert, tls.key)
    checkPair(found, tls)
    const problem = new CertificateValidity(found).problemAt(clock.nowMs())
    return problem && `the certificate ${tls.cert} ${problem}, so clients reject it. Replace it.`
  } catch (error) {
    if (error instanceof ConfigError) throw error
    return messageOf(error)
  }
}

/** Rejects with TLS_FILES_UNREADABLE. */
export async function readPair(cert: string, key: string): Promise<TlsMaterial> {
  try {
    return { cert: await readFile(cert, 'utf8'), key: await readFile(key, 'utf8') }
  } catch (error) {
    throw new InsiError('TLS_FILES_UNREADABLE', `cannot read the TLS certificate or key: ${messageOf(error)}`, {
      cause: error,
    })
  }
}

async function makePair(config: Config, clock: Clock): Promise<TlsMaterial & { readonly authorityKey: string }> {
  const authority = await makeAuthority(periodOf(clock, AUTHORITY_VALID_DAYS))
  const key = await makeKey()
  return { cert: await issue(config, authority, key, clock), key, authorityKey: authority.key }
}

/** The certificate contains every host name of every node, so that it still works in a copied data directory. */
async function issue(config: Config, authority: TlsMaterial, key: string, clock: WallClock): Promise<string> {
  const hosts = new Set(['localhost', '127.0.0.1', '::1'])
  for (const node of Object.values(config.nodes)) {
    for (const { host } of [node.publicBinding, node.privateBinding]) hosts.add(host)
    if (node.clientDomain !== null) hosts.add(node.clientDomain)
  }
  const cert = await makeCertificate(authority, key, [...hosts], periodOf(clock, VALID_DAYS))
  return `${cert.trim()}\n${authority.cert.trim()}\n`
}

function periodOf(clock: WallClock, validDays: number) {
  return {
    notBefore: new Date(clock.nowMs() - EARLY_DAYS * MS_PER_DAY),
    notAfter: new Date(clock.nowMs() + validDays * MS_PER_DAY),
  }
}
