// A form whose client has disconnected must not occupy an upload slot forever.
import type { IncomingMessage } from 'node:http'
import { PassThrough } from 'node:stream'
import { readForm } from '../../../../src/http/blobs/upload-form.ts'
import { RequestAborted } from '../../../../src/http/middleware/body.ts'

test('a form ends if its client disconnected before it was read', async () => {
  const headers = { 'content-type': 'multipart/form-data; boundary=b' }
  const request = Object.assign(new PassThrough(), { headers, complete: true }).end('--b--').destroy()
  const form = readForm(request as unknown as IncomingMessage, 'blob', () => Promise.resolve())
  await expect(form).rejects.toThrow(RequestAborted)
})
