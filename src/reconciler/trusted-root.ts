// Checks whether clients can use certificates as their CA.
import { X509Certificate } from 'node:crypto'

const CERTIFICATE = /-----BEGIN CERTIFICATE-----[^-]+-----END CERTIFICATE-----/g

/** Clients such as Node.js only accept a chain that ends in a self-signed certificate. */
export function hasRoot(pem: string): boolean {
  return (pem.match(CERTIFICATE) ?? []).some((text) => {
    try {
      const certificate = new X509Certificate(text)
      return certificate.verify(certificate.publicKey)
    } catch {
      return false
    }
  })
}
