// Reads a multipart form with one file. The fields can come before or after it.
import type { IncomingHttpHeaders, IncomingMessage } from 'node:http'
import type { Readable } from 'node:stream'
import { Busboy } from '@fastify/busboy'
import type { BusboyHeaders, Dicer } from '@fastify/busboy'
import { messageOf } from '../../base/errors.ts'
import { insiError } from '../../contract/errors.ts'
import { KEY_BYTES_MAX } from '../../contract/limits.ts'
import { RequestAborted } from '../middleware/body.ts'

const PARTS_MAX = 16
/** A key that is too long is truncated to one byte more than the limit, so that it is still recognized as too long. */
const LIMITS = { fieldSize: KEY_BYTES_MAX + 1, parts: PARTS_MAX, headerPairs: 32 }

/** As for S3, these fields can also have the names of their headers. */
const HEADER_FIELD = /^(content[-_]?(disposition|language)|cache[-_]?control)$/i

export interface FormFile {
  readonly stream: Readable
  readonly contentType: string
  /** Empty if the client did not send one. */
  readonly fileName: string
  readonly headers: IncomingHttpHeaders
}

/**
 * Resolves with the form's fields. `onFile` receives the file called `name` and the fields before it. If it rejects, the rest of the request
 * is not read. Rejects if there are other files, because they would be lost.
 */
export function readForm(
  request: IncomingMessage,
  name: string,
  onFile: (file: FormFile, fields: ReadonlyMap<string, string>) => Promise<void>,
): Promise<ReadonlyMap<string, string>> {
  const fields = new Map<string, string>()
  const form = newForm(request)
  let headers: IncomingHttpHeaders = {}
  // Busboy does not pass on the headers of a part, but the parser inside it does.
  const { parser } = Reflect.get(form, '_parser') as { readonly parser: Dicer }
  parser.prependListener('part', (part) => part.on('header', (sent) => (headers = sent as IncomingHttpHeaders)))
  return new Promise((resolve, reject) => {
    let file: Readable | undefined
    let received: Promise<void> = Promise.resolve()
    const fail = (error: unknown): void => {
      request.unpipe(form)
      file?.destroy(error instanceof Error ? error : undefined)
      // Wait until the receiver has ended, so that no part of the file is left behind.
      received.then(
        () => reject(error),
        () => reject(error),
      )
    }
    form.on('field', (sent, value) => {
      const field = HEADER_FIELD.test(sent) ? sent.toLowerCase().replace(/^(content|cache)[-_]?/, '$1_') : sent
      if (field === name) fail(insiError('INVALID_UPLOAD', `Invalid file upload: '${name}' field missing`))
      else if ((fields.get(field) ?? value) === value) fields.set(field, value)
      else fail(insiError('INVALID_UPLOAD', `The form has two values for '${field.slice(0, 64)}'. Nothing was stored`))
    })
    form.on('file', (field, stream, fileName, _encoding, contentType) => {
      // Errors reach the receiver, or are reported by the form.
      stream.on('error', () => {})
      if (field !== name || file !== undefined) {
        stream.resume()
        // Browsers send an empty name for file inputs that were not used.
        if (fileName !== '')
          fail(insiError('INVALID_UPLOAD', `A form can only have one file, called '${name}'. Nothing was stored`))
        return
      }
      file = stream
      // Some clients send no name.
      received = onFile({ stream, contentType, fileName: fileName ?? '', headers }, fields)
      received.catch(fail)
    })
    form.on('partsLimit', () => fail(insiError('INVALID_UPLOAD', `A form can have at most ${PARTS_MAX} parts`)))
    form.on('error', (error) => fail(invalidForm(error)))
    form.on('finish', () => void received.then(() => resolve(fields), fail))
    // What has arrived but was not read yet is lost with the connection, even if the request was complete.
    const onClose = (): void => {
      if (!request.readableEnded) fail(new RequestAborted())
    }
    if (request.destroyed) onClose()
    else request.once('close', onClose).pipe(form)
  })
}

function newForm({ headers }: IncomingMessage): InstanceType<typeof Busboy> {
  try {
    return new Busboy({ headers: headers as BusboyHeaders, limits: LIMITS })
  } catch (error) {
    throw invalidForm(error)
  }
}

function invalidForm(error: unknown): Error {
  return insiError('INVALID_UPLOAD', `Could not parse multipart form: ${messageOf(error)}`)
}
