// Receives webhooks, and publishes each of them once as an event. Each sender has its own secret and path. This one posts to /shop:
//   export WEBHOOK_SECRETS='{"shop":"whsec_c2VjcmV0"}'
//   node examples/webhooks/receiver.ts
import { createServer } from 'node:http'
import type { IncomingMessage } from 'node:http'
import type { AddressInfo } from 'node:net'
import { buffer } from 'node:stream/consumers'
import { connect } from 'insi-client'
import { isSigned } from './signature.ts'

const { INSI_URL = 'http://localhost:8080', INSI_API_KEY = '', PORT = '3002' } = process.env
const { WEBHOOK_SECRETS = '{}', REQUESTS_PER_MINUTE = '60' } = process.env
const secrets = new Map(Object.entries(JSON.parse(WEBHOOK_SECRETS) as Record<string, string>))
if (secrets.size === 0) throw new Error('WEBHOOK_SECRETS must contain the secret of each sender')
const bodyBytesMax = 256 * 1024
const minuteMs = 60_000
const weekMs = 7 * 24 * 60 * minuteMs

const insi = connect(INSI_URL, INSI_API_KEY)

const server = createServer((request, response) => {
  receive(request).then(
    (status) => response.writeHead(status).end(),
    (error: unknown) => {
      console.error(error)
      // After a 503, the sender tries again. That is safe even if the event has been published.
      response.writeHead(error instanceof SyntaxError ? 400 : 503).end()
    },
  )
})
server.listen(Number(PORT), () => console.log(`Listening on port ${(server.address() as AddressInfo).port}`))

/** Returns the status of the response. */
async function receive(request: IncomingMessage): Promise<number> {
  const header = (name: string): string => String(request.headers[name])
  // Node.js never reads more than this header says. Without it, the comparison is false as well.
  if (!(Number(header('content-length')) <= bodyBytesMax)) return 413
  const webhook = { id: header('webhook-id'), timestamp: header('webhook-timestamp'), body: await buffer(request) }
  const sender = request.url?.slice(1) ?? ''
  const secret = secrets.get(sender)
  if (secret === undefined || !isSigned(webhook, header('webhook-signature'), secret)) return 401
  if ((await countRequest(sender)) > Number(REQUESTS_PER_MINUTE)) return 429
  await publishOnce(sender, webhook.id, String(webhook.body))
  return 202
}

/** Returns how many requests the sender has made in the current minute, which starts with its first one. */
async function countRequest(sender: string): Promise<number> {
  const key = `requests:${sender}`
  const [count] = await insi.transactions.batch([{ op: 'bump', space: 'cache', key, value: 1, ttlMs: minuteMs }])
  return Number(count?.data)
}

/** Publishes the event and stores the ID of the webhook, both or neither. Senders stop repeating a webhook long before the ID expires. */
async function publishOnce(sender: string, id: string, body: string): Promise<void> {
  const key = `webhook:${sender}:${id}`
  await insi.transactions.txn({
    compare: [{ op: 'missing', key }],
    then: [
      { op: 'set', key, value: '', ttlMs: weekMs },
      { op: 'publish', topic: `webhooks.${sender}`, data: JSON.parse(body) },
    ],
  })
}
