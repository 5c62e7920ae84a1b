// Root's pages for tenants and backups act on exactly what was chosen, and report only what has happened.
import { readFileSync } from 'node:fs'
import { buffer } from 'node:stream/consumers'
import { zstdCompressSync } from 'node:zlib'
import { Encrypter, generateIdentity, identityToRecipient } from 'age-encryption'
import { AdminClient } from '../../src/client/admin-client.ts'
import { KEY_ID_CHARS } from '../../src/contract/limits.ts'
import { eventually } from '../support/eventually.ts'
import { ProcessCluster } from '../support/nodes/process-cluster.ts'
import { Chromium } from './chromium.ts'
import type { Page } from './chromium.ts'
import { press, shows, submit } from './console-page.ts'

const AXE = readFileSync(new URL('../../node_modules/axe-core/axe.min.js', import.meta.url), 'utf8')
const MIB = 2 ** 20

let cluster: ProcessCluster
let chromium: Chromium
let root: AdminClient
let url: string
beforeAll(async () => {
  cluster = await ProcessCluster.running(1)
  const { privatePort, publicPort } = cluster.node('node0')
  url = `http://127.0.0.1:${privatePort}`
  const endpoints = [{ publicUrl: `http://127.0.0.1:${publicPort}`, privateUrl: url }]
  root = new AdminClient({ endpoints, apiKey: cluster.rootKey })
  chromium = await Chromium.start()
})
afterEach(() => chromium.forget())
afterAll(async () => {
  root?.close()
  await chromium?.stop()
  await cluster?.destroy()
})

async function opened(hash: string, text: string, key = cluster.rootKey): Promise<Page> {
  const page = await chromium.open(`${url}/${hash}`)
  await shows(page, 'Sign in')
  await submit(page, { key })
  await shows(page, text)
  return page
}
const rowOf = (name: string): Promise<Page> => opened(`#page=tenants&find=${name}`, 'Quotas')
const textOf = async (page: Page, selector = 'body'): Promise<string> =>
  String(await page.run(`return document.querySelector('${selector}').innerText`))
const lacks = (page: Page, text: string) =>
  eventually(`the page no longer shows ${text}`, async () => !(await textOf(page)).includes(text) || undefined)
const works = (key: string): Promise<boolean> =>
  root
    .withKey(key)
    .keys.own()
    .then(Boolean, () => false)
const idOf = (key: string): string => key.slice(0, KEY_ID_CHARS)
const newKeysOn = async (page: Page): Promise<string[]> => (await textOf(page)).match(/insi_[\w-]{40,}/g) ?? []

/** The page keeps the list of tenants that it has, as if the next refresh were not due yet. */
const freezeList = (page: Page) =>
  page.run(`
    const original = fetch
    window.fetch = (url, init) => String(url).includes('insight/entities') ? new Promise(() => {}) : original(url, init)`)

async function tenantWith(name: string, value: string): Promise<string> {
  const { key } = await root.entities.create(name)
  await root.withKey(key).values.set('k', value)
  return key
}

test('deleting a tenant whose keys were replaced meanwhile deletes the tenant', async () => {
  const old = await tenantWith('gone', 'v')
  const page = await rowOf('gone')
  await freezeList(page)
  const { key } = await root.entities.rotate('gone')
  await press(page, 'Delete')
  await shows(page, 'To confirm')
  await submit(page, { name: 'gone' })
  await eventually('the old key has ended', async () => !(await works(old)) || undefined)
  expect(await works(key)).toBe(false)
})

test('a name is confirmed as the page shows it', async () => {
  const { key } = await root.entities.create(' odd  na\tme ')
  const page = await rowOf('odd')
  await press(page, 'Delete')
  await shows(page, 'To confirm')
  await submit(page, { name: await textOf(page, 'td a') })
  await shows(page, 'No name contains')
  expect(await works(key)).toBe(false)
})

test('a backup is only saved if it is whole', async () => {
  const page = await opened('#page=cluster', 'Back up now')
  // A proxy ends its response normally when the node dies.
  await page.run(`
    window.saved = []
    HTMLAnchorElement.prototype.click = function () { saved.push(this.download) }
    const original = fetch
    window.lostBytes = 19
    window.fetch = async (url, init) => {
      const response = await original(url, init)
      if (!String(url).includes('cluster/backup')) return response
      const whole = await response.blob()
      return new Response(whole.slice(0, whole.size - lostBytes), response)
    }`)
  await press(page, 'Back up now')
  await shows(page, 'it is incomplete')
  expect(await page.run('lostBytes = 0; return saved')).toEqual([])
  await press(page, 'Back up now')
  await eventually('it is saved', async () => (await page.run('return saved.length')) === 1 || undefined)
})

test('the quotas are loaded afresh, have units, and only the changed ones are saved', async () => {
  await root.entities.ensure('quota', { limits: { diskBytes: MIB, eventsPerDay: 1_000 } })
  const page = await rowOf('quota')
  await freezeList(page)
  await root.limits.set('quota', { diskBytes: 100 * MIB })
  await press(page, 'Quotas')
  await shows(page, 'Events in 24 hours')
  expect(await page.run(`return document.querySelector('[name=diskBytes]').value`)).toBe('100.0 MiB')
  await root.limits.set('quota', { eventsPerDay: 7 })
  await submit(page, { subscribers: '0.4' })
  await shows(page, 'In “Subscribers”, enter a whole number')
  const rates = { dataRequestsPerSecond: '1,500', eventRequestsPerSecond: '20' }
  await submit(page, { subscribers: '4', memoryBytes: '2 GiB', ...rates })
  await lacks(page, 'Events in 24 hours')
  expect((await root.limits.of('quota')).limits).toEqual({
    diskBytes: 100 * MIB,
    memoryBytes: 2_048 * MIB,
    eventsPerDay: 7,
    subscribers: 4,
    dataRequestsPerSecond: 1_500,
    eventRequestsPerSecond: 20,
  })
})

test('the list follows the cluster, and a new API key names its tenant and ends with it', async () => {
  const page = await opened('#page=tenants&find=fresh', 'New tenant')
  await press(page, 'New tenant')
  await shows(page, 'Name of the app')
  await submit(page, { name: 'fresh' })
  await shows(page, 'The API key of fresh is')
  const [key = ''] = await newKeysOn(page)
  await root.withKey(key).values.set('k', 'x'.repeat(3_071))
  await shows(page, '3.0 KiB')
  await root.entities.delete(key)
  await shows(page, 'No name contains')
  await lacks(page, key)
})

test('root replaces all API keys of a tenant, with an overlap or at once', async () => {
  const own = await tenantWith('leak', 'v')
  const app = (await root.withKey(own).keys.create('app', { permissions: ['read'] })).key
  const page = await rowOf('leak')
  await press(page, 'Replace keys')
  await shows(page, 'The old keys stop working')
  await page.run(`document.querySelector('[value=later]').click()`)
  await shows(page, 'Old keys work for')
  await submit(page, { overlap: '1.5h' })
  await shows(page, 'The old ones work for another 1.5h')
  const second = await newKeysOn(page)
  expect(await Promise.all([own, app, ...second].map(works))).toEqual([true, true, true, true])
  await press(page, 'Replace keys')
  await shows(page, 'The old keys stop working')
  await submit(page, { end: 'now' })
  await shows(page, 'The old ones no longer work')
  const third = (await newKeysOn(page)).filter((key) => !second.includes(key))
  expect(await Promise.all([own, app, ...second].map(works))).toEqual([false, false, false, false])
  expect(await Promise.all(third.map(works))).toEqual([true, true])
  const [thirdOwn = '', thirdApp] = third
  await root.withKey(thirdOwn).keys.rotate(thirdOwn, { overlapMs: 0 })
  await lacks(page, thirdOwn)
  expect(await newKeysOn(page)).toContain(thirdApp)
})

describe('a restore', () => {
  async function backUp(): Promise<Buffer> {
    return buffer(await root.cluster.backup())
  }

  async function chooseFile(page: Page, button: string, bytes: Uint8Array): Promise<void> {
    await press(page, button)
    await shows(page, 'Backup of the cluster')
    await page.run(`
      const files = new DataTransfer()
      files.items.add(new File([Uint8Array.from(atob('${Buffer.from(bytes).toString('base64')}'), (one) => one.charCodeAt(0))], 'a.insi'))
      const input = document.querySelector('dialog [type=file]')
      input.files = files.files
      input.dispatchEvent(new Event('change', { bubbles: true }))`)
  }

  async function select(page: Page, name: string, text: string): Promise<void> {
    await eventually(`${name} offers ${text}`, async () => {
      const isChosen = await page.run(`
        const field = document.querySelector('select[name=${name}]')
        const option = [...(field?.options ?? [])].find((one) => one.text.includes(${JSON.stringify(text)}))
        if (option === undefined) return false
        field.value = option.value
        return field.dispatchEvent(new Event('change', { bubbles: true }))`)
      return isChosen === true || undefined
    })
  }

  test('never takes another tenant with the same name unless it is chosen', async () => {
    const first = await tenantWith('twin', 'first')
    const early = await backUp()
    const second = await tenantWith('twin', 'second')
    const both = await backUp()
    await root.withKey(first).values.set('k', 'changed')
    let page = await rowOf('twin')
    const keepRow = `[...document.querySelectorAll('tbody tr')].find((one) => one.innerText.includes('${idOf(first)}')).remove()`
    await page.run(keepRow)
    await chooseFile(page, 'Restore', early)
    await shows(page, 'This backup does not have that tenant')
    expect(await page.run(`return document.querySelector('[name=source]').value`)).toBe('')

    await chromium.forget()
    page = await rowOf('twin')
    await page.run(keepRow)
    await chooseFile(page, 'Restore', both)
    await select(page, 'target', idOf(first))
    await shows(page, `the data of twin (key ID ${idOf(first)}) with that of twin (key ID ${idOf(second)})`)
    await submit(page, { name: 'twin' })
    await shows(page, 'twin is restored')
    expect(await root.withKey(first).values.get('k')).toBe('second')
  })

  test('works next to the tenant, and in its place after the keys were replaced', async () => {
    await tenantWith('turned', 'old')
    const backup = await backUp()
    const { key } = await root.entities.rotate('turned', { overlapMs: 0 })
    await root.withKey(key).values.set('k', 'new')
    const page = await rowOf('turned')
    await chooseFile(page, 'Restore', backup)
    await shows(page, 'Name of the new tenant')
    await page.run(AXE)
    expect(await page.run('return (await axe.run()).violations.map(({ help }) => help)')).toEqual([])
    await submit(page, { name: 'turned' })
    await shows(page, 'A tenant has this name')
    await submit(page, { name: 'copy' })
    await shows(page, 'copy is restored')
    const [copyKey = ''] = await newKeysOn(page)
    expect(await root.withKey(copyKey).values.get('k')).toBe('old')
    expect(await root.withKey(key).values.get('k')).toBe('new')

    await chooseFile(page, 'Restore', backup)
    await select(page, 'target', 'In its place')
    await shows(page, 'To confirm')
    await submit(page, { name: 'turned' })
    await shows(page, 'turned is restored')
    expect(await root.withKey(key).values.get('k')).toBe('old')
  })

  test('brings back a deleted tenant from a compressed and encrypted file, also without HTTPS', async () => {
    const old = await tenantWith('lost', 'v')
    const secret = await generateIdentity()
    const encrypter = new Encrypter()
    encrypter.addRecipient(await identityToRecipient(secret))
    const backup = await encrypter.encrypt(zstdCompressSync(await backUp()))
    await root.entities.delete(old)
    const page = await opened('#page=tenants&find=lost', 'New tenant')
    await page.run('delete Crypto.prototype.subtle')
    await chooseFile(page, 'Restore a tenant', backup)
    await shows(page, 'Secret key of the backup')
    const enter = (text: string) =>
      page.run(`
        const field = document.querySelector('[name=secret]')
        field.value = '${text}'
        field.dispatchEvent(new Event('input', { bubbles: true }))`)
    await enter(await generateIdentity())
    await shows(page, 'This key cannot decrypt the backup')
    // The file does not arrive, and the seconds pass at once.
    await page.run(`
      window.originalTimeout = setTimeout
      window.setTimeout = (call, ms) => originalTimeout(call, ms === 3000 ? 0 : ms)
      File.prototype.stream = () => ((window.isDecrypting = true), new ReadableStream())`)
    await enter(`${secret} `)
    await eventually('it is decrypting', async () => (await page.run('return window.isDecrypting')) ?? undefined)
    await page.run('await new Promise((resolve) => originalTimeout(resolve))')
    await shows(page, 'Loading the tenants in the backup')
    expect(await page.run('return document.body.innerText')).not.toContain('has not responded')
    await page.run('window.setTimeout = originalTimeout; delete File.prototype.stream')
    await enter(secret)
    await select(page, 'source', 'lost')
    await shows(page, 'Name of the new tenant')
    await submit(page, { name: 'lost' })
    await shows(page, 'lost is restored')
    const [key = ''] = await newKeysOn(page)
    expect(await root.withKey(key).values.get('k')).toBe('v')
  })
})

test('the form for an API key never gives more than was entered', async () => {
  const key = await tenantWith('narrow', 'v')
  const page = await opened('#page=keys', 'New API key', key)
  await press(page, 'New API key')
  await shows(page, 'Only keys that start with')
  await submit(page, { name: 'app', prefixes: '\n' })
  await shows(page, 'has only empty lines')
  await page.run(`document.querySelector('[name=read]').click()`)
  await submit(page, { prefixes: 'team a:\n,\n b ' })
  await shows(page, 'Choose what it may do')
  await page.run(`document.querySelector('[name=read]').click()`)
  await submit(page, { name: 'app' })
  await shows(page, 'only keys that start with')
  expect((await root.withKey(key).keys.list()).slice(1)).toMatchObject([
    { permissions: ['read'], keyPrefixes: ['team a:', ',', ' b '] },
  ])
})

test('tenants are found while typing, and a long name leaves the buttons in view', async () => {
  await root.entities.create('W'.repeat(128))
  await root.entities.create('bystander')
  const page = await opened('#page=tenants', 'bystander')
  await page.resize(1_280)
  const edges = await page.run(
    `return [...document.querySelectorAll('td button')].map((one) => one.getBoundingClientRect().right)`,
  )
  expect(Math.max(...(edges as number[]))).toBeLessThanOrEqual(1_280)
  await page.run(`document.querySelector('[aria-label="Find tenants"]').focus()`)
  await page.type('www')
  await lacks(page, 'bystander')
})

test('the audit log finds a tenant by a part of its name, in any case', async () => {
  await root.entities.create('Billing-EU')
  await opened('#page=audit&entity=billing', 'Billing-EU')
})
