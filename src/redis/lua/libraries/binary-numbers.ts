// Numbers as bytes in Latin-1 text, with the most significant byte first.
import { writeLatin1 } from '../../../base/latin1.ts'

const view = new DataView(new ArrayBuffer(8))
const bytes = Buffer.from(view.buffer)

/** Keeps the lowest `size` bytes, at most 8. */
export function integerBytes(value: number, size: number): string {
  view.setBigUint64(0, BigInt.asUintN(64, Number.isFinite(value) ? BigInt(Math.trunc(value)) : 0n))
  return bytes.toString('latin1', 8 - size)
}

export function integerIn(text: string, isSigned: boolean): number {
  view.setBigInt64(0, isSigned && text.charCodeAt(0) >= 0x80 ? -1n : 0n)
  writeLatin1(text, bytes, 8 - text.length)
  return Number(isSigned ? view.getBigInt64(0) : view.getBigUint64(0))
}

/** `size` is 4 or 8. */
export function floatBytes(value: number, size: number): string {
  if (size === 4) view.setFloat32(0, value)
  else view.setFloat64(0, value)
  return bytes.toString('latin1', 0, size)
}

export function floatIn(text: string): number {
  writeLatin1(text, bytes, 0)
  return text.length === 4 ? view.getFloat32(0) : view.getFloat64(0)
}
