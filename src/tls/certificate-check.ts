// Checks that a certificate and its key can be used. OpenSSL accepts some that cannot, and every connection fails.
import { X509Certificate, createPrivateKey } from 'node:crypto'
import type { KeyObject } from 'node:crypto'
import { createSecureContext } from 'node:tls'
import { messageOf } from '../base/errors.ts'
import type { TlsFiles } from '../config/config.ts'
import { ConfigError } from '../config/faults.ts'
import type { TlsMaterial } from './tls-material.ts'

const CERTIFICATE = /-----BEGIN [^-]*CERTIFICATE-----[^]*?-----END [^-]*-----/g
/** Several files joined into one, the first of which had no final line break. */
const JOINED = /-----END [^-]*-----[ \t]*-----BEGIN /
/** The first line of a certificate or key. OpenSSL finds nothing without it. */
const FIRST_LINE = /^\uFEFF?-----BEGIN [^-]*-----\s*$/m
const PRIVATE_KEY = /-----BEGIN [^-]*PRIVATE KEY-----/

/** Throws a ConfigError that names the file and says what is wrong with it. */
export function checkPair({ cert, key }: TlsMaterial, files: TlsFiles): void {
  for (const [text, file] of [
    [cert, files.cert],
    [key, files.key],
  ] as const) {
    if (JOINED.test(text)) throw invalid(file, 'a line break is missing before -----BEGIN')
  }
  const chain = cert.match(CERTIFICATE) ?? []
  if (chain.length === 0) throw invalid(files.cert, withoutBlock(cert, 'certificate'))
  if (!PRIVATE_KEY.test(key)) throw invalid(files.key, withoutBlock(key, 'private key'))
  const privateKey = privateKeyIn(key, files.key)
  const fits = (certificate: string): boolean => new X509Certificate(certificate).checkPrivateKey(privateKey)
  try {
    createSecureContext({ cert })
    if (!fits(cert)) {
      const own = chain.find(fits)
      if (own === undefined) throw invalid(files.key, `this key does not belong to the certificate in ${files.cert}`)
      throw isIssuedBy(own, chain)
        ? invalid(files.cert, "the chain is in the wrong order. The server's own certificate must come first")
        : invalid(
            files.cert,
            `the file has certificates of several servers. Keep only the one that belongs to ${files.key}`,
          )
    }
    createSecureContext({ cert, key })
  } catch (error) {
    throw error instanceof ConfigError
      ? error
      : invalid(files.cert, `the certificate is invalid: ${causeOf(error, cert)}`)
  }
}

function isIssuedBy(own: string, others: readonly string[]): boolean {
  return others.some((one) => one !== own && new X509Certificate(own).checkIssued(new X509Certificate(one)))
}

function privateKeyIn(key: string, file: string): KeyObject {
  try {
    return createPrivateKey(key)
  } catch (error) {
    const reason = key.includes('ENCRYPTED')
      ? `the key has a passphrase. Remove it with: openssl pkey -in ${file} -out NEW_FILE`
      : `the key is invalid: ${causeOf(error, key)}`
    throw invalid(file, reason)
  }
}

/** Text that was copied from a .env file or indented YAML has no such lines. */
function causeOf(error: unknown, text: string): string {
  return FIRST_LINE.test(text)
    ? messageOf(error)
    : 'each -----BEGIN and -----END must be on a line of its own, without indentation'
}

function withoutBlock(text: string, what: string): string {
  if (text.trim() === '') return 'the file is empty'
  if (text.includes('-----BEGIN ')) return `the file contains no ${what}`
  return 'the file is not in PEM format. Convert DER and PFX files with openssl'
}

function invalid(file: string, message: string): ConfigError {
  return new ConfigError(file, [{ location: null, message }])
}
