// Lets other threads read a LevelDB database that this one has opened with `multithreading`.
import { createRequire } from 'node:module'
import type { OrderedStore, SharedStore, StoreAddress } from '../ordered-store.ts'

export const EMPTY_VALUE = Buffer.alloc(0)
/**
 * Stored instead of an empty value, because the `level` package leaks 32 bytes of memory for each empty value that it writes. No other value
 * is that short.
 */
export const STORED_EMPTY_VALUE = Buffer.of(0)

/** The value that was written. Databases of earlier versions contain values that are really empty. */
export function valueOf<Stored extends Buffer | undefined>(stored: Stored): Stored | Buffer {
  return stored?.length === 1 && stored[0] === STORED_EMPTY_VALUE[0] ? EMPTY_VALUE : stored
}

/** Undefined in the executable, which contains no package files. */
export function addressOf(location: string): StoreAddress | undefined {
  try {
    // Keeping the name in a variable stops bundlers from looking for the package.
    const [name] = ['level']
    return { packageFile: createRequire(import.meta.url).resolve(name), location }
  } catch {
    return undefined
  }
}

export class SharedLevel implements SharedStore {
  readonly address: StoreAddress
  readonly users = new Set<() => Promise<unknown>>()
  readonly whileOpen: SharedStore['whileOpen']

  constructor(address: StoreAddress, whileOpen: SharedStore['whileOpen']) {
    this.address = address
    this.whileOpen = whileOpen
  }

  async endUsers(): Promise<void> {
    await Promise.all([...this.users].map((end) => end()))
  }
}

type LevelClass = new (
  location: string,
  options: object,
) => { open(): Promise<void>; getSync(key: Uint8Array): Buffer | undefined }

/** Call this in the other thread. It uses the database until it ends. */
export async function openShared({ location, packageFile }: StoreAddress): Promise<Pick<OrderedStore, 'get'>> {
  const { Level } = createRequire(packageFile)(packageFile) as { Level: LevelClass }
  const db = new Level(location, {
    keyEncoding: 'buffer',
    valueEncoding: 'buffer',
    multithreading: true,
    createIfMissing: false,
  })
  await db.open()
  return { get: (key) => valueOf(db.getSync(key)) }
}
