// The program of a thread that runs batches. It blocks while it waits for an answer, because a script cannot be paused.
import { parentPort, receiveMessageOnPort, workerData } from 'node:worker_threads'
import { must } from '../../base/assert.ts'
import { openThreadReader } from '../../state/thread-reader.ts'
import type { ReadValue } from '../../state/thread-reader.ts'
import { Lua } from '../lua/lua.ts'
import { runBatch } from './run-batch.ts'
import { bufferOf, copyOf } from './thread-messages.ts'
import type { ThreadData, ThreadMessage } from './thread-messages.ts'

const { answers, signal, store } = workerData as ThreadData
const lua = new Lua()
const send = (message: ThreadMessage): void => parentPort?.postMessage(message)

function ask(question: Buffer): Buffer {
  Atomics.store(signal, 0, 0)
  send({ isDone: false, data: copyOf(question) })
  while (Atomics.load(signal, 0) === 0) Atomics.wait(signal, 0, 0)
  return bufferOf(must(receiveMessageOnPort(answers), 'the answer comes before the signal').message as Uint8Array)
}

function serve(readValue?: ReadValue): void {
  parentPort?.on('message', (batch: Uint8Array) =>
    send({ isDone: true, data: copyOf(runBatch(lua, bufferOf(batch), ask, readValue)) }),
  )
  parentPort?.postMessage('ready')
}

if (store === undefined) serve()
else void openThreadReader(store).then(serve, () => serve())
