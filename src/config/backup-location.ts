// Recognizes addresses of storage that Insi does not support. Taken for a relative path, they would put backups on the local disk.

/** A scheme or a host, followed by a colon and a slash. A colon alone is not enough, because names of files can contain a time. */
const ADDRESS = /^[\w+.@-]{2,}:\//
/** Other tools write these without a slash, and a colon is easily forgotten. */
const STORAGE = /^(?:s3a?|gc?s|az|azure|b2|sftp|rclone|file|arn|https?)(?::|\/\/)/i
const GOOGLE = /^gc?s\b|\bstorage\.(?:googleapis|cloud\.google)\.com\b/i

const isQuoted = (text: string): boolean => /^\s*["']/.test(text)

/** Null for a path or an S3 location. The message does not repeat `text`, which can contain a password. */
export function locationProblem(text: string): string | null {
  const trimmed = text.replace(/^[\s"']+/, '')
  if (text.startsWith('s3://') || !(ADDRESS.test(trimmed) || STORAGE.test(trimmed))) return null
  if (isQuoted(text)) return 'the address begins with a quote. Remove the quotes'
  const advice = GOOGLE.test(trimmed)
    ? 'For Google Cloud Storage, use s3:// with an HMAC key and AWS_ENDPOINT_URL_S3=https://storage.googleapis.com'
    : 'For S3-compatible storage outside AWS, also set AWS_ENDPOINT_URL_S3'
  return `this kind of address is not supported. Use a local path or s3://BUCKET/PREFIX/. ${advice}`
}
