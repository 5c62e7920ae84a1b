// The program of a thread that runs batches. It blocks while it waits for an answer, because a script cannot be paused.
import { parentPort, receiveMessageOnPort, workerData } from 'node:worker_threads'
import { must } from '../base/assert.ts'
import { bufferOf } from '../base/bytes-map.ts'
import { systemClock } from '../base/clock.ts'
import { Lua } from '../redis/lua/lua.ts'
import { NoRoom, outOfMemory } from '../redis/protocol/errors.ts'
import { openThreadReader } from '../state/thread-reader.ts'
import type { ReadValue } from '../state/thread-reader.ts'
import { ENTRY_LIMITS } from './batch-limits.ts'
import { Garbage } from './garbage.ts'
import { runBatch } from './run-batch.ts'
import { movable } from './thread-messages.ts'
import type { ThreadData, ThreadMessage } from './thread-messages.ts'

const { answers, kind, signal, store } = workerData as ThreadData
let lua = new Lua()
const garbage = new Garbage()
/** An ordinary batch that has used this much has usually run out of room. Its garbage would stay while it runs again as a large one. */
const MUCH_KIB = 8 * 1024

function onProgress(sizeBytes: number | null): void {
  if (sizeBytes !== null) signal[1] = sizeBytes / 1024
  if (kind !== 'large') return
  if (sizeBytes === null) garbage.onIdle()
  else garbage.onProgress(sizeBytes)
}

function onRequest(at: number): void {
  signal[2] = at
}

function send(bytes: Buffer, about: Omit<ThreadMessage, 'data'>): void {
  const [data, moved] = movable(bytes)
  parentPort?.postMessage({ ...about, data } satisfies ThreadMessage, moved)
}

function ask(question: Buffer, about?: Pick<ThreadMessage, 'wantedBytes'>): Buffer {
  Atomics.store(signal, 0, 0)
  send(question, { ...about, isDone: false })
  while (Atomics.load(signal, 0) === 0) Atomics.wait(signal, 0, 0)
  return bufferOf(must(receiveMessageOnPort(answers), 'the answer comes before the signal').message as Uint8Array)
}

/** An ordinary job runs again as a large one, which waits for its turn. */
function requireMemory(wantedBytes: number): void {
  const isGranted = (): boolean => ask(Buffer.alloc(0), { wantedBytes })[0] === 1
  if (isGranted()) return
  garbage.collect()
  if (!isGranted()) throw kind === 'large' ? outOfMemory() : new NoRoom()
}

function serve(readValue?: ReadValue): void {
  parentPort?.on('message', (batch: Uint8Array) => {
    const before = process.threadCpuUsage()
    const effects = runBatch(lua, systemClock, bufferOf(batch), ask, readValue, onProgress, requireMemory, onRequest)
    const { system, user } = process.threadCpuUsage(before)
    const hasGarbage = kind === 'large' || Atomics.load(signal, 1) >= MUCH_KIB
    send(effects, { isDone: true, processorMs: (system + user) / 1000 })
    // Its memory never shrinks.
    if (lua.sizeBytes > ENTRY_LIMITS.memoryBytesMax) lua = new Lua()
    if (hasGarbage) setImmediate(() => garbage.onIdle())
  })
  parentPort?.postMessage('ready')
}

if (store === undefined) serve()
else void openThreadReader(store).then(serve, () => serve())
