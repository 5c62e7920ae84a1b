// Opens a backup that the user has chosen. Like insic, it decrypts the file here, so that the secret key is never sent.
import { Decrypter } from 'age-encryption'
import { AGE_MAGIC } from '../../contract/backup-stream.ts'

export async function isEncrypted(file: Blob): Promise<boolean> {
  return (await file.slice(0, AGE_MAGIC.length).text()) === AGE_MAGIC
}

/** `secrets` is a key, or the content of a file with keys. */
export async function decryptedFile(file: Blob, secrets: string): Promise<Blob> {
  // Browsers only offer crypto.subtle with HTTPS and on localhost. This error makes the library use its own code.
  if (!('subtle' in crypto))
    Object.defineProperty(crypto, 'subtle', {
      get: () => {
        throw new DOMException('This needs HTTPS.', 'NotSupportedError')
      },
    })
  const open = async (): Promise<ReadableStream> => {
    const decrypter = new Decrypter()
    for (const [key] of secrets.matchAll(/AGE-SECRET-KEY-[\dA-Z-]+/g)) decrypter.addIdentity(key)
    return decrypter.decrypt(file.stream())
  }
  // The library's messages can contain the key.
  const plain = await open().catch(() => {
    throw new Error('This key cannot decrypt the backup.')
  })
  return new Response(plain).blob().catch(() => {
    throw new Error('The backup is damaged or incomplete, or too large for this browser.')
  })
}
