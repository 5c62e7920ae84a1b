// The interface for random numbers. No other module generates them, so that the simulation can use a seeded generator.
import { randomBytes, randomInt, randomUUID } from 'node:crypto'

export interface Random {
  /** An integer in [0, exclusiveMax). */
  int(exclusiveMax: number): number
  /** `count` unpredictable bytes. */
  bytes(count: number): Uint8Array
  /** A lowercase version 4 UUID. */
  uuid(): string
}

/** The operating system's random number generator. */
export const systemRandom: Random = {
  int: (exclusiveMax) => randomInt(exclusiveMax),
  bytes: (count) => randomBytes(count),
  uuid: () => randomUUID(),
}

/** The text of a UUID whose 16 bytes come from elsewhere. */
export function bytesToUuid(bytes: Uint8Array): string {
  const hex = Buffer.from(bytes).toString('hex')
  return `${hex.slice(0, 8)}-${hex.slice(8, 12)}-${hex.slice(12, 16)}-${hex.slice(16, 20)}-${hex.slice(20)}`
}
