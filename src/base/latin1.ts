// Turns bytes into text with one character for each, which can be a key of a Map, and sorts like the bytes.

export function latin1Of(bytes: Uint8Array): string {
  return (Buffer.isBuffer(bytes) ? bytes : Buffer.from(bytes.buffer, bytes.byteOffset, bytes.length)).toString('latin1')
}

/** Calling into Node.js takes as long as copying this many characters. */
const LOOPED_LENGTH_MAX = 24

/** The other way around. `target` must have room. */
export function writeLatin1(text: string, target: Buffer, start: number): void {
  if (text.length > LOOPED_LENGTH_MAX) target.write(text, start, 'latin1')
  else for (let at = 0; at < text.length; at += 1) target[start + at] = text.charCodeAt(at)
}
