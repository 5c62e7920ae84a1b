// Receives bodies of any size, such as files, with no time limit as long as data keeps arriving.
import type { IncomingMessage } from 'node:http'
import type { Clock, Timer } from '../base/clock.ts'
import { BODY_DISCARD_BYTES_MAX, BLOB_SILENCE_MS_MAX } from '../contract/limits.ts'
import { RequestAborted, RequestStalled } from './middleware/body.ts'
import { allowLongBody } from './server.ts'

/** Runs `work`, which reads the body. Ends the request if nothing arrives for too long. */
export async function whileReceiving<Result>(
  req: IncomingMessage,
  clock: Clock,
  work: () => Promise<Result>,
): Promise<Result> {
  let hasStalled = false
  const progress = requireProgress(req, clock, () => (hasStalled = true))
  try {
    return await work()
  } catch (error) {
    // What has arrived but was not read yet is lost with the connection, even if the request was complete.
    if (req.destroyed && !req.readableEnded) throw hasStalled ? new RequestStalled() : new RequestAborted()
    throw error
  } finally {
    progress.cancel()
    discardRest(req, clock)
  }
}

/** Ends the request if nothing arrives for too long. */
function requireProgress(req: IncomingMessage, clock: Clock, onStall: () => void): Timer {
  allowLongBody(req)
  let seenBytes = -1
  return clock.every(
    BLOB_SILENCE_MS_MAX,
    () => {
      if (!req.complete && req.socket.bytesRead === seenBytes) {
        onStall()
        req.destroy()
      }
      seenBytes = req.socket.bytesRead
    },
    { unref: true },
  )
}

/** Many clients only read the response after they have sent the whole file. */
function discardRest(req: IncomingMessage, clock: Clock): void {
  if (req.complete || req.destroyed) return
  let sizeBytes = 0
  const late = clock.after(BLOB_SILENCE_MS_MAX, () => req.destroy(), { unref: true })
  req.once('close', () => late.cancel()).once('end', () => late.cancel())
  req.on('data', (chunk: Buffer) => {
    sizeBytes += chunk.length
    if (sizeBytes > BODY_DISCARD_BYTES_MAX) req.destroy()
  })
  req.resume()
}
