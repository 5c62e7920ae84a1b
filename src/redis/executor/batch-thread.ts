// The program of a thread that runs batches. It blocks while it waits for an answer, because a script cannot be paused.
import { parentPort, receiveMessageOnPort, workerData } from 'node:worker_threads'
import { must } from '../../base/assert.ts'
import { openThreadReader } from '../../state/thread-reader.ts'
import type { ReadValue } from '../../state/thread-reader.ts'
import { Lua } from '../lua/lua.ts'
import { ENTRY_CEILING } from './ceiling.ts'
import { Garbage } from './garbage.ts'
import { runBatch } from './run-batch.ts'
import { bufferOf, movable } from './thread-messages.ts'
import type { ThreadData, ThreadMessage } from './thread-messages.ts'

const { answers, kind, signal, store } = workerData as ThreadData
let lua = new Lua()
const garbage = kind === 'large' ? new Garbage() : null

function onProgress(sizeBytes: number | null): void {
  if (sizeBytes === null) return garbage?.onIdle()
  signal[1] = sizeBytes / 1024
  garbage?.onProgress(sizeBytes)
}

function send(bytes: Buffer, about: Omit<ThreadMessage, 'data'>): void {
  const [data, moved] = movable(bytes)
  parentPort?.postMessage({ ...about, data } satisfies ThreadMessage, moved)
}

function ask(question: Buffer): Buffer {
  Atomics.store(signal, 0, 0)
  send(question, { isDone: false })
  while (Atomics.load(signal, 0) === 0) Atomics.wait(signal, 0, 0)
  return bufferOf(must(receiveMessageOnPort(answers), 'the answer comes before the signal').message as Uint8Array)
}

function serve(readValue?: ReadValue): void {
  parentPort?.on('message', (batch: Uint8Array) => {
    const before = process.threadCpuUsage()
    const effects = runBatch(lua, bufferOf(batch), ask, readValue, onProgress)
    const { system, user } = process.threadCpuUsage(before)
    send(effects, { isDone: true, processorMs: (system + user) / 1000 })
    // Its memory never shrinks.
    if (lua.sizeBytes > ENTRY_CEILING.memoryBytesMax) lua = new Lua()
    if (garbage !== null) setImmediate(() => garbage.onIdle())
  })
  parentPort?.postMessage('ready')
}

if (store === undefined) serve()
else void openThreadReader(store).then(serve, () => serve())
