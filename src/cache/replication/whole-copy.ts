// Moves a whole copy of the cache: to another member, or into a file and back while the node restarts.
import type { Clock } from '../../base/clock.ts'
import { InsiError } from '../../base/errors.ts'
import type { PeerChannel } from '../../peers/replicator.ts'
import type { CachePoint } from '../../peers/service-messages.ts'
import type { InstallingSnapshot } from '../../state/snapshots/installing-snapshot.ts'
import type { CacheMachine } from '../cache-machine.ts'

const CHUNK_BYTES = 1024 * 1024
export const CHUNK_TIMEOUT_MS = 20_000
/** At the end, the member reads the whole copy. That takes about 10 s per million entries. */
const END_TIMEOUT_MS = 600_000
const END_REPEAT_MS = 1_000

interface Source {
  readonly channel: PeerChannel
  readonly clock: Clock
  readonly machine: CacheMachine
  readonly term: number
}

/** Resolves with what the member has then, or with null if it has not confirmed everything. */
export async function sendCopy(source: Source, address: string): Promise<CachePoint | null> {
  try {
    return await send(source, address)
  } catch (error) {
    // The copy on this node was replaced in the meantime.
    if (error instanceof InsiError && error.code === 'STORAGE_CLOSED') return null
    throw error
  }
}

async function send(source: Source, address: string): Promise<CachePoint | null> {
  const { channel, machine, term } = source
  const snapshot = await machine.openSnapshot()
  try {
    let part = 0
    for await (const data of snapshot.chunks(CHUNK_BYTES)) {
      const answer = await channel.ask(address, { type: 'cache-copy', term, part, data }, CHUNK_TIMEOUT_MS)
      if (answer?.isAccepted !== true) return null
      part += 1
    }
    return (await sendEnd(source, address, part)) ? { index: snapshot.index, term: snapshot.term } : null
  } finally {
    await snapshot.close()
  }
}

/**
 * Repeats the last message until one is answered, because no timeout can tell a lost message from a member that is still reading. The member
 * refuses repetitions once it has finished, and its next answer to `cache-join` shows that it has the copy.
 */
async function sendEnd({ channel, clock, term }: Source, address: string, part: number): Promise<boolean> {
  const end = { type: 'cache-copy', term, part, data: new Uint8Array(0) } as const
  const repeated = Promise.withResolvers<{ readonly isAccepted: boolean }>()
  const repeat = async (): Promise<void> => {
    const answer = await channel.ask(address, end, CHUNK_TIMEOUT_MS)
    if (answer !== null) repeated.resolve(answer)
  }
  const timer = clock.every(END_REPEAT_MS, () => void repeat(), { unref: true })
  const answer = await Promise.race([channel.ask(address, end, END_TIMEOUT_MS), repeated.promise])
  timer.cancel()
  return answer?.isAccepted === true
}

/** Where a node keeps its copy while it restarts. The file begins with the ID of the copy and the number of the start. */
export interface SavedCache {
  readonly path: string
  overwriteStart(head: Uint8Array): Promise<void>
  read(): AsyncIterable<Buffer>
  remove(): Promise<void>
  write(chunks: AsyncIterable<Uint8Array>): Promise<void>
}

const NUMBER_BYTES = 6

function headOf(runId: number, startNumber: number): Buffer {
  const head = Buffer.alloc(2 * NUMBER_BYTES)
  head.writeUIntBE(runId, 0, NUMBER_BYTES)
  head.writeUIntBE(startNumber, NUMBER_BYTES, NUMBER_BYTES)
  return head
}

/**
 * Loads and removes the file. Resolves with null if there is none from the previous start. `fits` is asked after each chunk. A file that does
 * not fit stays valid for the next start, so this process must not confirm any write under its ID.
 */
export async function loadCopy(
  machine: CacheMachine,
  saved: SavedCache,
  startNumber: number,
  fits: () => boolean,
): Promise<{ readonly runId: number; readonly isLoaded: boolean } | null> {
  let incoming: InstallingSnapshot | null = null
  let runId = 0
  try {
    for await (const chunk of saved.read()) {
      if (incoming !== null) await incoming.write(chunk)
      else {
        // An earlier release may have run in the meantime.
        if (chunk.readUIntBE(NUMBER_BYTES, NUMBER_BYTES) !== startNumber - 1) break
        runId = chunk.readUIntBE(0, NUMBER_BYTES)
        incoming = await machine.beginInstall()
        await incoming.write(chunk.subarray(2 * NUMBER_BYTES))
      }
      if (!fits()) break
    }
    if (incoming !== null && !fits()) {
      await saved.overwriteStart(headOf(runId, startNumber))
      await incoming.abort()
      return { runId, isLoaded: false }
    }
    await saved.remove()
    if (incoming === null) return null
    await incoming.verify()
    await incoming.commitConverted(undefined)
    return { runId, isLoaded: true }
  } catch (error) {
    await incoming?.abort()
    throw error
  }
}

export async function saveCopy(
  machine: CacheMachine,
  saved: SavedCache,
  { runId, startNumber }: { readonly runId: number; readonly startNumber: number },
): Promise<void> {
  const snapshot = await machine.openSnapshot()
  const chunks = async function* (): AsyncGenerator<Uint8Array> {
    yield headOf(runId, startNumber)
    yield* snapshot.chunks(CHUNK_BYTES)
  }
  try {
    await saved.write(chunks())
  } finally {
    await snapshot.close()
  }
}
