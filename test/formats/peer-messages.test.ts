// Messages from nodes of the latest release must keep their meaning, because a cluster is upgraded one node at a time.
import { readFile, readdir } from 'node:fs/promises'
import path from 'node:path'
import { must } from '../../src/base/assert.ts'
import { SERVICE_REQUESTS } from '../../src/peers/service-messages.ts'
import { decodePeerMessage, encodePeerMessage } from '../../src/replication/transport/peer-codec.ts'
import { stableText } from '../sim/stable-text.ts'
import { expectExecutorMessages } from './executor-messages.ts'
import type { ExecutorMessages } from './executor-messages.ts'
import { sentMessages } from './peer-messages.ts'
import type { SentMessage } from './peer-messages.ts'

const FILES = await readdir(import.meta.dirname, { recursive: true })

/** The names of fields are not sent, so they can change. */
const CURRENT_NAMES: Record<string, string> = {
  entityId: 'tenantId',
  busyLineCount: 'busyQueueCount',
  laneId: 'jobStreamId',
}
const withCurrentNames = (text: string): string =>
  text.replaceAll(/(?<=")\w+(?=":)/g, (name) => CURRENT_NAMES[name] ?? name)

test.each(FILES.filter((name) => name.endsWith('executor-messages.json')))('%s', async (file) => {
  expectExecutorMessages(JSON.parse(await readFile(path.join(import.meta.dirname, file), 'utf8')) as ExecutorMessages)
})

test.each(FILES.filter((name) => name.endsWith('peer-messages.json')))('%s', async (file) => {
  const sent = JSON.parse(await readFile(path.join(import.meta.dirname, file), 'utf8')) as readonly SentMessage[]
  expect(sent.length).toBeGreaterThan(20)
  for (const { bytes, kind, text } of sent) {
    const message = must(decodePeerMessage(Buffer.from(bytes, 'hex')), kind)
    expect([kind, JSON.parse(stableText(message))]).toMatchObject([kind, JSON.parse(withCurrentNames(text))])
    // A field that was added since must have the value that is not written.
    expect([kind, Buffer.from(encodePeerMessage(message)).toString('hex')]).toEqual([kind, bytes])
  }
})

test('the sample of the next release will have every request between services, and its response', () => {
  const expected = Object.keys(SERVICE_REQUESTS).flatMap((type) => [`Request ${type}`, `Response ${type}`])
  expect(sentMessages(encodePeerMessage).map(({ kind }) => kind)).toEqual(expect.arrayContaining(expected))
})
