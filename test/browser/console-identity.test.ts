// Work, drafts and addresses belong to whoever began them, and the end of a session says why.
import { connect } from '../../src/client/client.ts'
import type { InsiClient } from '../../src/client/client.ts'
import { CONSOLE_SESSION_LIFETIME_MS } from '../../src/contract/limits.ts'
import { eventually } from '../support/eventually.ts'
import { HttpNode } from '../support/nodes/http-node.ts'
import { ProcessCluster } from '../support/nodes/process-cluster.ts'
import { VirtualClock } from '../support/virtual-clock.ts'
import { Chromium } from './chromium.ts'
import type { Page } from './chromium.ts'
import { press, shows, submit } from './console-page.ts'

let cluster: ProcessCluster
let chromium: Chromium
let url: string
let root: InsiClient
beforeAll(async () => {
  cluster = await ProcessCluster.running(1)
  url = `http://127.0.0.1:${cluster.node('node0').privatePort}`
  root = connect([{ publicUrl: cluster.publicUrl('node0'), privateUrl: url }], cluster.rootKey)
  chromium = await Chromium.start()
})
afterAll(async () => {
  await chromium?.stop()
  root?.close()
  await cluster?.destroy()
})
beforeEach(() => chromium.forget())

async function tenant(name: string, keys: readonly string[] = []) {
  const { key } = await root.entities.create(name)
  const insi = root.withKey(key)
  for (let from = 0; from < keys.length; from += 1_000) {
    const part = keys.slice(from, from + 1_000)
    await insi.transactions.batch(part.map((one) => ({ op: 'set', key: one, value: `in ${one}` }) as const))
  }
  return { insi, key }
}

async function signIn(page: Page, key: string): Promise<void> {
  await until(page, "document.querySelector('.sign-in form') !== null")
  await submit(page, { key })
  await shows(page, 'Sign out')
}

async function opened(key: string, hash = '', address = url): Promise<Page> {
  const page = await chromium.open(`${address}/${hash}`)
  await signIn(page, key)
  return page
}

/** Runs the script until it returns something other than undefined, null or false. */
const until = (page: Page, script: string): Promise<unknown> =>
  eventually(script, async () => (await page.run(`return ${script}`)) || undefined)
const click = (page: Page, selector: string): Promise<unknown> =>
  until(page, `[document.querySelector('${selector}')].some((one) => (one?.click(), one))`)
const follow = (page: Page, text: string): Promise<unknown> =>
  until(page, `[...document.links].some((one) => one.text === '${text}' && (one.click(), true))`)
const textsOf = (page: Page, selector: string): Promise<unknown> =>
  page.run(`return [...document.querySelectorAll('${selector}')].map((one) => one.textContent)`)
const everything = async (page: Page): Promise<string> =>
  String(await page.run('return location.hash + document.documentElement.innerText'))

async function type(page: Page, name: string, value: string): Promise<void> {
  await until(page, `document.querySelector('form [name=${name}]') !== null`)
  await page.run(`
    const field = document.querySelector('form [name=${name}]')
    field.value = ${JSON.stringify(value)}
    field.dispatchEvent(new Event('input', { bubbles: true }))`)
}

describe('while work is running', () => {
  const SESSIONS = Array.from({ length: 2_500 }, (_, at) => `sess:${at}`)

  /** Like a slow connection: the next write stays on its way until `arrive()`, which resolves with its status. */
  const holdWrite = (page: Page): Promise<unknown> =>
    page.run(`
      const original = fetch
      window.fetch = (address, init) => {
        if (init.method === 'GET' || init.method === undefined || 'arrive' in window) return original(address, init)
        return new Promise((resolve) => {
          window.arrive = async () => {
            const response = await original(address, { ...init, signal: null })
            resolve(response)
            return response.status
          }
        })
      }`)

  const WORK = {
    'a bulk delete': {
      page: 'Values',
      keys: SESSIONS,
      counts: { before: 2_500, after: 0 },
      countOf: (insi: InsiClient) => insi.values.count('sess:'),
      async begin(page: Page): Promise<void> {
        await click(page, '[aria-label="Choose sess:"]')
        await press(page, 'Delete')
        await shows(page, 'Delete 2,500 keys')
        await holdWrite(page)
        await press(page, 'Delete 2,500 keys')
      },
    },
    'a queue of uploads': {
      page: 'Files',
      keys: [],
      counts: { before: 0, after: 3 },
      countOf: async (insi: InsiClient) => (await insi.blobs.keys('')).length,
      async begin(page: Page): Promise<void> {
        await shows(page, 'Drop files here')
        await holdWrite(page)
        await page.run(`
          const input = document.querySelector('input[type=file]')
          const chosen = new DataTransfer()
          for (const name of ['a.txt', 'b.txt', 'c.txt']) chosen.items.add(new File(['secret'], name))
          input.files = chosen.files
          input.dispatchEvent(new Event('change', { bubbles: true }))`)
      },
    },
  }

  test.each(Object.entries(WORK))('%s never reaches the tenant that signs in next in a second tab', async (_, work) => {
    const [first, next] = [await tenant('twin', work.keys), await tenant('twin', work.keys)]
    const page = await opened(first.key)
    await follow(page, work.page)
    await work.begin(page)
    await until(page, "'arrive' in window")
    const second = await chromium.open(url)
    await press(second, 'Sign out')
    await signIn(second, next.key)
    const status = await page.run('return arrive()')
    expect([await work.countOf(next.insi), status]).toEqual([work.counts.before, 410])
    await shows(page, 'Someone has signed in as twin in another tab')
    expect(await everything(page)).not.toMatch(/Delet|a\.txt/)
  })

  test.each(Object.entries(WORK))('%s stays in its tenant when root opens another', async (_, work) => {
    const [first, next] = [await tenant(`first ${work.page}`, work.keys), await tenant(`next ${work.page}`, work.keys)]
    const page = await opened(cluster.rootKey, '#page=tenants')
    await follow(page, `first ${work.page}`)
    await shows(page, 'API keys')
    await follow(page, work.page)
    await work.begin(page)
    await until(page, "'arrive' in window")
    await follow(page, '← all tenants')
    await follow(page, `next ${work.page}`)
    await shows(page, 'API keys')
    await page.run('return arrive()')
    const counts = await eventually('the work has ended', async () => {
      const found = [await work.countOf(first.insi), await work.countOf(next.insi)]
      return found[0] === work.counts.after || found[1] !== work.counts.before ? found : undefined
    })
    expect(counts).toEqual([work.counts.after, work.counts.before])
    await until(page, `document.querySelector('.work').innerText.includes('first ${work.page}')`)
  })
})

test('a draft is not offered in another tenant with the same name', async () => {
  const [first, next] = [await tenant('namesake', ['note']), await tenant('namesake')]
  const page = await opened(first.key, '#page=values&key=note')
  await press(page, 'Edit')
  await type(page, 'value', 'of the first')
  await root.entities.delete(first.key)
  await signIn(page, next.key)
  await page.run("location.hash = '#page=values&key=note'")
  await until(page, '/does not exist|Create again/.test(document.body.innerText)')
  expect(await everything(page)).not.toMatch(/of the first|Create again/)
})

test('signing out leaves no draft, message or address for the next user', async () => {
  const { insi, key } = await tenant('people', ['hr:salary', 'pub:news'])
  const restricted = await insi.keys.create('public', { permissions: ['read', 'write'], keyPrefixes: ['pub:'] })
  const page = await opened(key, '#page=values&prefix=hr%3A')
  await follow(page, 'salary')
  await press(page, 'Edit')
  await submit(page, { value: 'raised' })
  await shows(page, 'Saved hr:salary.')
  await press(page, 'Edit')
  await type(page, 'value', 'raised again')
  await press(page, 'New key')
  await type(page, 'key', 'hr:bonus')
  await press(page, 'Sign out')
  await shows(page, 'Sign in')
  expect(await everything(page)).not.toMatch(/hr|raised/)
  await signIn(page, restricted.key)
  await shows(page, 'news')
  await page.run(
    "const moved = new Promise((resolve) => addEventListener('hashchange', resolve)); history.back(); await moved",
  )
  expect(await everything(page)).not.toMatch(/hr|raised/)
  expect(await textsOf(page, 'dialog')).toEqual([])
  expect(await page.run("return dispatchEvent(new Event('beforeunload', { cancelable: true }))")).toBe(true)
})

test('an expired session says so, and typed text is there after signing in again', async () => {
  const clock = new VirtualClock()
  const node = await HttpNode.start({ clock })
  try {
    const key = await node.createKey('late')
    await node.call('public', '/db/api/v1/set', { token: key, body: { key: 'note', value: 'one' } })
    const page = await opened(key, '#page=values&key=note', `http://127.0.0.1:${node.port('private')}`)
    await press(page, 'Edit')
    await type(page, 'value', 'my long text')
    await press(page, 'New key')
    await type(page, 'key', 'half typed')
    clock.advance(CONSOLE_SESSION_LIFETIME_MS + 1_000)
    await shows(page, 'Your session has expired')
    expect(await everything(page)).not.toContain('my long text')
    await signIn(page, key)
    await until(page, "document.querySelector('.detail [name=value]')?.value === 'my long text'")
    await until(page, "document.querySelector('dialog [name=key]')?.value === 'half typed'")
    await press(page, 'Create')
    await shows(page, 'Revision')
    await page.run("location.hash = '#page=values&key=note'")
    await press(page, 'Save')
    await shows(page, 'Saved note.')
    expect((await node.call('public', '/db/api/v1/get?key=note', { token: key })).json()).toEqual({
      data: 'my long text',
    })
  } finally {
    await chromium.forget()
    await node.stop()
  }
})

test('a deleted key is named as the reason, also when it is entered again', async () => {
  const { insi } = await tenant('leaver')
  const { id, key } = await insi.keys.create('gone', { permissions: ['read'] })
  const page = await opened(key)
  await insi.keys.delete(id)
  await follow(page, 'Cache')
  await shows(page, 'Your API key has been deleted')
  await submit(page, { key })
  await shows(page, 'This API key is not valid. It has been deleted')
  await submit(page, { key: key.slice(0, -1) })
  await shows(page, 'Check that you have copied all of it')
})

test('a revoked operator is told why, and so is a tab whose user has signed out in another', async () => {
  const { stdout } = await cluster.insic('--root', 'operator', 'add', 'ann', '--role', 'viewer', '--key-only')
  const page = await opened(stdout.trim())
  await cluster.insic('--root', 'operator', 'revoke', 'ann')
  await shows(page, 'Your operator key has been revoked')
  await signIn(page, cluster.rootKey)
  await press(await chromium.open(url), 'Sign out')
  await shows(page, 'You have signed out in another tab.')
})

test('root stays in a tenant whose key is replaced, and is told when it is deleted', async () => {
  const { insi, key } = await tenant('rotated', ['before'])
  const page = await opened(cluster.rootKey, '#page=tenants')
  await follow(page, 'rotated')
  await shows(page, 'API keys')
  const renewed = await insi.keys.rotate(key, { overlapMs: 0 })
  await follow(page, 'Values')
  await shows(page, 'before')
  const address = String(await page.run('return location.href'))
  await shows(await chromium.open(address), 'before')
  await root.entities.delete(renewed.key)
  await shows(await chromium.open(address), 'This tenant has been deleted')
})
