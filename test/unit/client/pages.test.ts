// Listing keys over several pages.
import { InsiClient } from '../../../src/client/client.ts'
import { ScriptedServer, json } from './scripted-server.ts'

let server: ScriptedServer
let client: InsiClient
beforeAll(async () => {
  server = await ScriptedServer.start()
  client = new InsiClient({ endpoints: [{ publicUrl: server.url }], apiKey: 'insi_key' })
})
afterAll(async () => {
  client.close()
  await server.stop()
})

const LARGE = 'k'.repeat(1024 * 1024)
/** The response of a server with this many keys of this length. A page ends at 10,000 keys, or with the key that reaches 4 MiB. */
const serve = (total: number, keyOf: (n: number) => string): { after: string; limit: string }[] => {
  const asked: { after: string; limit: string }[] = []
  const all = Array.from({ length: total }, (_, n) => keyOf(n))
  server.script = ({ body, query: parameters }) => {
    // The client sends long keys in the body.
    const query = { ...parameters, ...(body as object | undefined) } as Readonly<
      Record<string, string | number | undefined>
    >
    asked.push({ after: String(query.after ?? '').slice(0, 5), limit: String(query.limit ?? '') })
    const first = (query.after === undefined ? 0 : all.indexOf(String(query.after)) + 1) + Number(query.offset ?? 0)
    const end = Math.min(total, first + Math.min(Number(query.limit ?? 100), 10_000))
    const page: string[] = []
    for (let [n, sizeBytes] = [first, 0]; n < end && sizeBytes < 4 * 1024 * 1024; n++) {
      page.push(keyOf(n))
      sizeBytes += keyOf(n).length
    }
    return json({ data: page.length === 0 ? null : page })
  }
  return asked
}
const sizesOf = async (page: { offset?: number; limit?: number }): Promise<number[]> => {
  const sizes: number[] = []
  for await (const keys of client.values.pages('', page)) sizes.push(keys.length)
  return sizes
}

test('more pages are read until the requested number of keys is reached', async () => {
  const asked = serve(50_000, String)
  expect(await sizesOf({ offset: 5, limit: 25_000 })).toEqual([10_000, 10_000, 5_000])
  expect(asked.map(({ after }) => after)).toEqual(['', '10004', '20004'])
})

test('reading continues after a page that ended because of its size', async () => {
  const asked = serve(10, (n) => `${n}${LARGE}`)
  expect(await sizesOf({ limit: 100 })).toEqual([4, 4, 2])
  expect(asked).toEqual([
    { after: '', limit: '100' },
    { after: '3kkkk', limit: '96' },
    { after: '7kkkk', limit: '92' },
    { after: '9kkkk', limit: '90' },
  ])
})

test('reading stops at the last key without requesting unnecessary pages', async () => {
  const asked = serve(10_000, String)
  expect(await sizesOf({ limit: 20_000 })).toEqual([10_000])
  expect(await sizesOf({ offset: 10_000 })).toEqual([0])
  expect(asked).toHaveLength(3)
})

test('iterate() returns as many keys as requested', async () => {
  serve(25_000, String)
  expect(await client.values.iterate('', { limit: 20_000 })).toHaveLength(20_000)
  expect(await client.blobs.keys('', { limit: 20_000 })).toHaveLength(20_000)
})

test('keys() skips no key if others are deleted while it reads', async () => {
  const keys = new Set(Array.from({ length: 25_000 }, (_, n) => String(n).padStart(5, '0')))
  server.script = ({ query: { after = '', limit } }) =>
    json({ data: [...keys].filter((key) => key > after).slice(0, Number(limit)) })
  const found: string[] = []
  for await (const key of client.values.keys('')) {
    found.push(key)
    if (key !== '24999') keys.delete(key)
  }
  expect(found).toHaveLength(25_000)
})

test('a list of API keys continues after a short or empty page', async () => {
  const rights = { permissions: null, spaces: null, key_prefixes: null, topics: null, requests_per_second: null }
  const listed = { ...rights, kind: 'key', name: '', created_at: 'now', expires_at: null, last_used_at: null }
  const pages = [['a'], [], ['b'], ['c']]
  server.script = ({ query }) => {
    const at = Number(query['after'] ?? 0)
    return json({ keys: pages[at]?.map((id) => ({ ...listed, id })), next: at < 3 ? String(at + 1) : null })
  }
  expect((await client.keys.list()).map(({ id }) => id)).toEqual(['a', 'b', 'c'])
  expect(await client.keys.page({ limit: 2 })).toMatchObject({ keys: [{ id: 'a' }, { id: 'b' }], next: '3' })
})
