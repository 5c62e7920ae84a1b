// Downloads of the client.
import { setFlagsFromString } from 'node:v8'
import { runInNewContext } from 'node:vm'
import { systemClock } from '../../../src/base/clock.ts'
import { connect } from '../../../src/client/client.ts'
import { FetchTransport } from '../../../src/client/transport/fetch-transport.ts'
import { NodeTransport } from '../../../src/client/transport/node-transport.ts'
import { ScriptedServer } from './scripted-server.ts'

test('a download whose reader takes its time is complete, although fetch cancels responses that nothing refers to', async () => {
  setFlagsFromString('--expose-gc')
  const collectGarbage = runInNewContext('gc') as () => void
  const server = await ScriptedServer.start(() => ({ status: 200, text: 'the content' }))
  const client = connect(server.url, 'insi_key')
  const content = await client.blobs.get('file')
  for (let round = 0; round < 2; round += 1) {
    collectGarbage()
    await new Promise((resolve) => setImmediate(resolve))
  }
  let text = ''
  for await (const chunk of content ?? []) text += Buffer.from(chunk).toString()
  expect(text).toBe('the content')
  client.close()
  await server.stop()
})

test.each([
  ['fetch', () => new FetchTransport(systemClock)],
  ['node:http', () => new NodeTransport({ clock: systemClock })],
])('with %s, an interrupted download fails like any other request', async (_name, createTransport) => {
  const server = await ScriptedServer.start(() => (response) => {
    response.writeHead(200).write('half', () => response.destroy())
  })
  const client = connect(server.url, 'insi_key', { transport: createTransport() })
  const read = async (): Promise<void> => {
    for await (const _chunk of (await client.blobs.get('file')) ?? []);
  }
  await expect(read()).rejects.toMatchObject({ code: 'CONNECTION_LOST', facts: { method: 'GET' } })
  client.close()
  await server.stop()
})
