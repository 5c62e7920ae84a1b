// Tasks that someone must be able to do in less than a minute, with nothing but the console and without having seen it before.
import { Queue, Worker } from 'bullmq'
import { Redis } from 'ioredis'
import { connect } from '../../src/client/client.ts'
import type { InsiClient } from '../../src/client/client.ts'
import { eventually } from '../support/eventually.ts'
import { ProcessCluster } from '../support/nodes/process-cluster.ts'
import { Chromium } from './chromium.ts'
import type { Page } from './chromium.ts'
import { press, shows, submit } from './console-page.ts'

const SESSION_COUNT = 2_000
const SLOW_SCRIPT = '-- Wait a moment\nfor at = 1, tonumber(ARGV[1]) do end'

let cluster: ProcessCluster
let chromium: Chromium
let root: InsiClient
let shop: InsiClient
let shopKey: string
const urlOf = (port: 'publicPort' | 'privatePort'): string => `http://127.0.0.1:${cluster.node('node0')[port]}`
beforeAll(async () => {
  cluster = await ProcessCluster.running(3, { hasRedis: true })
  root = connect([{ publicUrl: urlOf('publicPort'), privateUrl: urlOf('privatePort') }], cluster.rootKey)
  ;({ key: shopKey } = await root.entities.create('shop'))
  shop = root.withKey(shopKey)
  chromium = await Chromium.start()
})
afterAll(async () => {
  root?.close()
  await chromium?.stop()
  await cluster?.destroy()
})
beforeEach(() => chromium.forget())

async function signedIn(key: string): Promise<Page> {
  const page = await chromium.open(`${urlOf('privatePort')}/`)
  await shows(page, 'Sign in')
  await submit(page, { key })
  await shows(page, 'Sign out')
  return page
}

/** Clicks what has this text or label, as soon as it is there. */
const click = (page: Page, name: string): Promise<true> =>
  eventually(`there is ${name} to click`, async () =>
    (await page.run(`
      const named = [...document.querySelectorAll('a, button, input, h2')].filter((one) =>
        one.textContent === ${JSON.stringify(name)} || one.ariaLabel === ${JSON.stringify(name)})
      named.at(-1)?.click()
      return named.length > 0`)) === true
      ? true
      : undefined,
  )

test('find a broken profile by a part of its name, and repair its JSON', async () => {
  const names = ['ada', 'grace', 'linus', 'margaret']
  const operations = names.map(
    (name) => ({ op: 'set', key: `profile:${name}-1`, value: `{"name":"${name}"}` }) as const,
  )
  await shop.transactions.batch(operations)
  await shop.values.set('profile:margaret-2', '{"name":"Margaret","plan":"pro"')
  const page = await signedIn(shopKey)
  await page.run("document.querySelector('input[type=search]').focus()")
  await page.type('garet-2')
  await click(page, 'profile:margaret-2')
  await shows(page, 'Line 1, column 31: the text ends too early.')
  expect(await page.run("return document.querySelector('.mistake').textContent")).toBe('"')
  await press(page, 'Edit')
  // The cursor is at the beginning.
  await eventually('the editor is ready', async () =>
    (await page.run("return document.activeElement.className.includes('cm-content')")) === true ? true : undefined,
  )
  await page.pressKey('End')
  await page.type('x')
  await press(page, 'Save')
  await shows(page, 'choose “Save it anyway”')
  await page.pressKey('Backspace')
  await page.type('}')
  await press(page, 'Save')
  await shows(page, 'Saved profile:margaret-2.')
  expect(await shop.values.get('profile:margaret-2')).toBe('{"name":"Margaret","plan":"pro"}')
  await press(page, 'Undo')
  await eventually('the edit is undone', async () =>
    (await shop.values.get('profile:margaret-2')) === '{"name":"Margaret","plan":"pro"' ? true : undefined,
  )
})

test('see which tenant fills the disk, and with what', async () => {
  const { key } = await root.entities.create('blog')
  await root.withKey(key).values.set('draft:1', 'x'.repeat(500_000))
  const page = await signedIn(cluster.rootKey)
  await click(page, 'Tenants')
  await eventually('the largest tenant comes first', async () =>
    (await page.run("return document.querySelector('td a')?.textContent")) === 'blog' ? true : undefined,
  )
  await click(page, 'blog')
  await shows(page, '← all tenants')
  await click(page, 'draft:')
  await click(page, '1')
  await shows(page, 'Revision')
  await click(page, '← all tenants')
  await shows(page, 'New tenant')
})

test('delete 2,000 old sessions', async () => {
  for (const year of [2024, 2026]) {
    for (let from = 0; from < SESSION_COUNT; from += 1_000) {
      const operations = Array.from({ length: 1_000 }, (_, at) => {
        return { op: 'set', key: `session:${year}:${from + at}`, value: 'x' } as const
      })
      await shop.transactions.batch(operations)
    }
  }
  const page = await signedIn(shopKey)
  await click(page, 'session:')
  await shows(page, '4,000 keys in 2 groups')
  await click(page, 'Choose session:2024:')
  await shows(page, '1 chosen')
  await press(page, 'Delete')
  await press(page, 'Delete 2,000 keys')
  await eventually('the old ones are gone', async () =>
    (await shop.values.count('session:')) === SESSION_COUNT ? true : undefined,
  )
  expect(await shop.values.count('session:2026:')).toBe(SESSION_COUNT)
})

test('delete only the sessions without a TTL', async () => {
  const { key } = await root.entities.create('forum')
  const forum = root.withKey(key)
  for (let from = 0; from < 2_500; from += 500) {
    const ttlMs = from === 1_000 ? 3_600_000 : undefined
    await forum.transactions.batch(
      Array.from(
        { length: 500 },
        (_, at) => ({ op: 'set', key: `session:${from + at}`, value: '<b>x</b>', ttlMs }) as const,
      ),
    )
  }
  await forum.values.set('settings', 'without a TTL, too')
  const page = await signedIn(cluster.rootKey)
  await page.resize(1200)
  await click(page, 'Values')
  await click(page, 'forum')
  await shows(page, 'without a TTL, too')
  await page.run("document.querySelector('input[type=search]').focus()")
  await page.type('se*n:*')
  await shows(page, '<b>x</b>')
  await page.run(`
    const select = document.querySelector('select[aria-label=TTL]')
    select.value = 'none'
    select.dispatchEvent(new Event('change', { bubbles: true }))`)
  await shows(page, '2,000 keys')
  await page.run("document.querySelector('.chosen input').click()")
  await press(page, 'Delete')
  await shows(page, 'This cannot be undone.')
  await forum.values.expire('session:7', 3_600_000)
  await forum.values.set('session:2400', 'in use again')
  await press(page, 'Delete 2,000 keys')
  await shows(page, 'Deleted 1,998 keys. Skipped 2 keys that had changed.')
  expect(await forum.values.count('')).toBe(503)
  expect(await forum.values.getMany(['session:7', 'session:2400'])).toEqual(['<b>x</b>', 'in use again'])
})

test('find a failed BullMQ job, and read its error', async () => {
  const { key } = await root.entities.create('mailer')
  const connection = { host: '127.0.0.1', port: cluster.node('node0').redisPort, password: key }
  const queue = new Queue('mail', { connection })
  await queue.addBulk(['ada', 'bob', 'eve'].map((to) => ({ name: 'welcome', data: to, opts: { jobId: `to-${to}` } })))
  const deliver = async ({ data }: { readonly data: string }): Promise<void> => {
    if (data === 'bob') throw new Error('<b>mailbox full</b>')
  }
  const worker = new Worker('mail', deliver, { connection })
  await eventually('a job has failed', async () => ((await queue.getFailedCount()) === 1 ? true : undefined))
  await worker.close()
  await queue.close()
  const page = await signedIn(key)
  await page.resize(1200)
  await page.run("document.querySelector('input[type=search]').focus()")
  await page.type('*failed')
  await click(page, 'bull:mail:failed')
  await shows(page, 'to-bob')
  await page.run("location.hash = '#page=values&prefix=bull:mail:'")
  await shows(page, 'name: welcome, data: "ada"')
  await page.run("document.querySelector('.filters input').focus()")
  await page.type('Mailbox full')
  await shows(page, 'failedReason: <b>mailbox full</b>')
  await click(page, 'to-bob')
  await shows(page, 'failedReason\t<b>mailbox full</b>')
  await page.resize(390)
  expect(await page.run("return document.querySelector('.member-value').clientWidth")).toBeGreaterThan(300)
})

test('find, change, add and remove members of each type, and run a command', async () => {
  const { key } = await root.entities.create('lists')
  const insi = root.withKey(key)
  const names = Array.from({ length: 200 }, (_, at) => `m${at + 100}`)
  await insi.redis([
    ['HSET', 'hash', ...names.flatMap((name) => [name, 'old'])],
    ['RPUSH', 'list', ...names],
    ['SADD', 'set', ...names],
    ['ZADD', 'zset', ...names.flatMap((name, at) => [at, name])],
    ...names.toReversed().map((name) => ['XADD', 'stream', '*', 'name', name]),
  ])
  const page = await signedIn(key)
  await page.resize(1200)
  const isClosed = (): Promise<true> =>
    eventually('the window closes', async () =>
      (await page.run("return document.querySelector('dialog') === null")) === true ? true : undefined,
    )
  const cases = [
    ['hash', { Field: 'new', Value: '7' }, ['HMGET', 'hash', 'm158', 'm159', 'new'], ['7', null, '7']],
    [
      'list',
      { Element: 'new' },
      ['EVAL', "return {redis.call('LRANGE', KEYS[1], 57, 59), redis.call('LINDEX', KEYS[1], -1)}", 1, 'list'],
      [['m157', '7', 'm160'], 'new'],
    ],
    ['set', { Member: 'new' }, ['SMISMEMBER', 'set', 'm158', 'm159', 'new'], [1, 0, 1]],
    ['zset', { Member: 'new', Score: '7' }, ['ZMSCORE', 'zset', 'm158', 'm159', 'new'], ['7', null, '7']],
    ['stream', { Field: 'name', Value: 'new' }, ['XLEN', 'stream'], 200],
  ] as const
  for (const [type, added, command, expected] of cases) {
    await page.run(`location.hash = '#page=values&key=${type}'`)
    await shows(page, `Type\n${type}`)
    if (type === 'zset') {
      await insi.redis(['ZADD', 'zset', '-inf', 'added elsewhere'])
      await shows(page, 'added elsewhere')
    }
    await press(page, 'Next')
    await shows(page, 'Page 2: ')
    const find = async (text: string): Promise<void> => {
      await page.run(`
        const field = document.querySelector('[aria-label="Find members"]')
        field.value = '${text}'
        field.dispatchEvent(new Event('change'))`)
      await eventually(`only ${text} is shown`, async () => {
        const rows = (await page.run(
          "return [...document.querySelectorAll('.member')].map((row) => row.innerText)",
        )) as string[]
        return rows.length === 1 && rows.join().includes(text) ? true : undefined
      })
    }
    await find('m159')
    await press(page, 'Remove')
    await press(page, 'Remove this member')
    await isClosed()
    if (type !== 'set' && type !== 'stream') {
      await find('m158')
      await press(page, 'Edit')
      await shows(page, 'Save')
      await submit(page, { value: '7' })
      await isClosed()
    }
    await press(page, 'Add')
    await eventually('the window opens', () => submit(page, added).then(() => true))
    await isClosed()
    expect(await insi.redis(command)).toEqual(expected)
  }
  await press(page, 'Command')
  await shows(page, 'Run a Redis command in database 0')
  await submit(page, { command: 'HMGET hash "m100" none' })
  await shows(page, '1) old\n2) (nil)')
  await submit(page, { command: 'SELECT 2' })
  await shows(page, 'the database selector')
  await submit(page, { command: 'FLUSHDB' })
  await shows(page, 'Delete all keys in database 0?')
  expect(await insi.redis(['EXISTS', 'hash'])).toBe(1)
  await insi.redis(['FLUSHDB'])
  await insi.settings.set({ cacheDatabases: [0] })
  await insi.values.set('over-http', 'only')
  await press(page, 'Delete all keys')
  await shows(page, 'their database 0 is a cache')
})

test('see which queue is backed up, who is connected, what is slow and which key is hot, on a phone', async () => {
  const { key } = await root.entities.create('on-call')
  const insi = root.withKey(key)
  const queue = String.raw`<b>jobs\x41` + '\n'
  await insi.redis(['RPUSH', queue, 'first', 'second', 'third'], { db: 2 })
  await insi.redis([
    ['XGROUP', 'CREATE', 'orders', '<i>billing', 0, 'MKSTREAM'],
    ['XADD', 'orders', '*', 'order', 1],
  ])
  const isSlow = async (): Promise<boolean> =>
    (await insi.activity.slow()).commands.some(({ key: name }) => name === 'report')
  for (let count = 1e6; !(await isSlow()); count *= 2) await insi.redis(['EVAL', SLOW_SCRIPT, 1, 'report', count])
  const workers = cluster.layout.nodes.map(
    ({ redisPort }) => new Redis({ port: redisPort, host: '127.0.0.1', password: key, connectionName: '<u>worker' }),
  )
  const hotKey = Buffer.from('hot\xff', 'latin1')
  try {
    await workers[0]?.set(hotKey, 'in demand')
    await Promise.all(workers.flatMap((worker) => Array.from({ length: 1_000 }, () => worker.get(hotKey))))
    const page = await signedIn(key)
    await page.resize(390)
    await click(page, 'Activity')
    await shows(page, '<i>billing: 1 behind')
    await shows(page, 'None found')
    const jobs = Array.from({ length: 200 }, (_, at) => at)
    await insi.redis([
      ['ZADD', 'finished', ...jobs.flatMap((at) => [at, at])],
      ['RPUSH', 'later', ...jobs.slice(100)],
    ])
    await shows(page, 'later')
    expect(await page.run("return document.querySelector('.questions span:last-child:not(strong *)').innerText")).toBe(
      'later',
    )
    await click(page, String.raw`<b>jobs\x5cx41\x0a`)
    await shows(page, 'second')
    await click(page, 'Activity')
    for (const [show, text] of Object.entries({
      queues: 'Bull Board',
      clients: 'node0, node1, node2',
      slow: 'Wait a moment',
      hot: 'from samples',
    })) {
      await eventually('the question is there', () =>
        page.run(`document.querySelector('a[href$="show=${show}"]').click(); return true`),
      )
      await shows(page, text)
      expect(
        await page.run(
          "return [...document.querySelectorAll('html, .wide')].some((one) => one.scrollWidth > one.clientWidth)",
        ),
      ).toBe(false)
    }
    await shows(page, '<u>worker')
    await click(page, String.raw`hot\xff`)
    await shows(page, 'in demand')
  } finally {
    for (const worker of workers) worker.disconnect()
  }
})

test('a restricted API key is not offered the activity, nor is a token', async () => {
  const { key } = await shop.keys.create('carts', { permissions: ['read'], keyPrefixes: ['cart:'] })
  const restricted = await signedIn(key)
  expect(await restricted.run("return document.querySelector('nav').innerText")).not.toContain('Activity')
  await chromium.forget()
  const page = await signedIn(await shop.keys.createToken({ permissions: ['read'], allKeys: true }))
  expect(await page.run("return document.querySelector('nav').innerText")).not.toContain('Activity')
})

test('create an API key for prefixes with a space or a comma', async () => {
  const { key } = await root.entities.create('people')
  const page = await signedIn(key)
  await click(page, 'API keys')
  await press(page, 'New API key')
  await submit(page, { name: 'smith', topics: 'm2.>' })
  await shows(page, 'To get, list and watch keys, it needs prefixes')
  await submit(page, { topics: '', prefixes: 'Smith, John:\norder:*' })
  await shows(page, 'Remove the * at the end of order:*')
  await submit(page, { prefixes: 'Smith, John:\norder:', size: '2 KiB' })
  await shows(page, 'only values and events up to 2')
  await shows(page, 'only keys that start with "Smith, John:", order:')
  expect((await root.withKey(key).keys.list())[1]?.keyPrefixes).toEqual(['Smith, John:', 'order:'])
})

test('find out why a node is unhealthy, and see the activity of a tenant without it', async () => {
  const page = await signedIn(cluster.rootKey)
  await shows(page, 'All nodes are up.')
  await cluster.kill('node2')
  await shows(page, 'node2, connection: the node does not respond')
  await press(page, 'What to do')
  await shows(page, 'Restart a node that hangs')
  await shop.redis(['RPUSH', 'parcels', 'one'])
  await page.run("location.hash = '#page=tenants&find=shop'")
  await press(page, 'Activity')
  await shows(page, 'parcels')
  await shows(page, 'No answer from node2.')
  cluster.start('node2')
  await cluster.ready()
})

test('see the sizes of files, and delete a folder', async () => {
  const { key } = await root.entities.create('album')
  const { blobs } = root.withKey(key)
  for (const name of ['old/1', 'old/2/3']) await blobs.set(name, 'x'.repeat(100))
  await blobs.set('older', 'x'.repeat(321))
  const page = await signedIn(key)
  await click(page, 'Files')
  await shows(page, '321 B')
  await shows(page, '200 B')
  await click(page, 'Choose old/')
  await press(page, 'Delete')
  await press(page, 'Delete 2 files')
  await eventually('the folder is gone', async () => (String(await blobs.keys('')) === 'older' ? true : undefined))
})

test('see that files fill the disk of a tenant', async () => {
  const { key } = await root.entities.create('board')
  for (const name of ['a', 'b']) await root.withKey(key).blobs.set(`photos/${name}.jpg`, new Uint8Array(1536 * 1024))
  const page = await signedIn(key)
  await click(page, 'Usage')
  await shows(page, 'photos/')
  expect(await page.run("return document.querySelector('tbody tr').textContent")).toContain('3.0 MiB')
  await page.resize(390)
  expect(
    await page.run("const table = document.querySelector('.wide'); return table.scrollWidth - table.clientWidth"),
  ).toBe(0)
})

test('look at a long member and a long string, which cannot be edited, and delete the string', async () => {
  const { key } = await root.entities.create('large')
  const insi = root.withKey(key)
  const text = 'It begins'.padEnd(4 * 1024 * 1024, ' and continues')
  await insi.redis(['SET', 'report', text])
  await insi.redis(['RPUSH', 'jobs', text])
  const page = await signedIn(key)
  await page.resize(1200)
  await shows(page, 'It begins')
  for (const [name, sign] of Object.entries({ jobs: 'Page 1: 1 member', report: 'Only the beginning' })) {
    await click(page, name)
    await shows(page, sign)
    const buttons = await page.run("return [...document.querySelectorAll('button')].map((one) => one.textContent)")
    expect(buttons).toContain('Download')
    expect(buttons).not.toContain('Edit')
  }
  await click(page, 'Delete')
  await click(page, 'Delete this value')
  await eventually('it is gone', async () => (await insi.values.count('report')) === 0 || undefined)
})
