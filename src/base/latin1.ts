// Turns bytes into text with one character for each, which can be a key of a Map, and sorts like the bytes.

export function latin1Of(bytes: Uint8Array): string {
  return (Buffer.isBuffer(bytes) ? bytes : Buffer.from(bytes.buffer, bytes.byteOffset, bytes.length)).toString('latin1')
}
