// Damaged and missing content is found and copied again from another node.
import { mkdtemp, readFile, readdir, rm, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import path from 'node:path'
import { Readable } from 'node:stream'
import { systemClock } from '../../../../src/base/clock.ts'
import type { ServiceResponder } from '../../../../src/peers/service-messages.ts'
import type { PeerChannel } from '../../../../src/peers/replicator.ts'
import { ContentExchange } from '../../../../src/services/files/content-exchange.ts'
import { ContentFetcher } from '../../../../src/services/files/content-fetcher.ts'
import { ContentRepair, scrubContent } from '../../../../src/services/files/content-repair.ts'
import { BlobFiles } from '../../../../src/storage/blob-files.ts'
import { eventually } from '../../../support/eventually.ts'
import { MemoryBlobFiles } from '../../../support/memory/memory-blob-files.ts'
import { ROOT_CALLER } from '../../../support/nodes/root-caller.ts'
import { serviceNode, sharedDeps } from '../../../support/nodes/service-node.ts'

test('damaged, truncated and missing content is replaced with that of another node', async () => {
  const files = new MemoryBlobFiles()
  const node = await serviceNode({ blobFiles: files })
  const { replicator, services, state } = node
  for (const key of ['damaged', 'truncated', 'missing', 'intact']) {
    await services.blobs.upload(ROOT_CALLER, async (upload) => {
      await upload.receive(
        (async function* content() {
          yield Buffer.from(`the content of ${key}`)
        })(),
      )
      await upload.commit({ key: Buffer.from(key), contentType: '', expected: 'nothing' })
    })
  }
  // Another node has everything.
  const others = new MemoryBlobFiles()
  for (const [contentId, bytes] of files.contents) others.contents.set(contentId, Buffer.from(bytes))
  let answer: ServiceResponder<'blob-read'> = () => null
  const channel: PeerChannel = {
    ...replicator.channel,
    otherAddresses: () => ['other'],
    respond: (_type, responder) => void (answer = responder as unknown as typeof answer),
    ask: async (_address, request) => (await answer(request as never, 'this')) as never,
  }
  const here = { ...sharedDeps(node), queues: node.services.queues, clock: systemClock, channel, files, rootPrefix: '' }
  const other = new ContentExchange({ ...here, files: others })
  expect(other).toBeDefined()
  const exchange = new ContentExchange({ ...here, channel: { ...channel, respond: () => {} } })
  const repair = new ContentRepair({ ...here, fetcher: new ContentFetcher({ ...here, exchange }) })
  const idOf = (key: string): string =>
    Buffer.from(state.reader.blob(0, Buffer.from(key))?.contentId ?? []).toString('hex')
  files.contents.get(idOf('damaged'))?.writeUInt8(0)
  files.contents.set(idOf('truncated'), Buffer.from('the'))
  files.contents.delete(idOf('missing'))

  await scrubContent(here, repair, new AbortController().signal)
  await eventually(
    'all content is intact again',
    async () =>
      [...others.contents].every(([contentId, bytes]) => files.contents.get(contentId)?.equals(bytes)) || undefined,
  )
  expect(repair.missingCount).toBe(0)
})

test.each(['intact', 'broken'])('lost checksums are written again only for intact content: %s', async (content) => {
  const root = await mkdtemp(path.join(tmpdir(), 'insi-scrub-'))
  const files = await BlobFiles.open(root)
  const node = await serviceNode({ blobFiles: files })
  await node.services.blobs.upload(ROOT_CALLER, async (upload) => {
    await upload.receive(Readable.from([Buffer.from('intact')]))
    await upload.commit({ key: Buffer.from('key'), contentType: '', expected: 'nothing' })
  })
  const [name = ''] = await readdir(path.join(root, 'blob-sums'))
  const sumsFile = path.join(root, 'blob-sums', name)
  const sums = await readFile(sumsFile, 'hex')
  await writeFile(sumsFile, '')
  await writeFile(path.join(root, 'blob-content', name), content)

  const here = { ...sharedDeps(node), clock: systemClock, channel: node.replicator.channel, files, rootPrefix: '' }
  await scrubContent(here, { want: () => {} }, new AbortController().signal)
  expect(await readFile(sumsFile, 'hex')).toBe(content === 'intact' ? sums : '')
  await rm(root, { recursive: true, maxRetries: 3 })
})
