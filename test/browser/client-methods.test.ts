// Runs every method of the client's package in a page and in a worker.
import { transform } from 'esbuild'
import { execFileSync } from 'node:child_process'
import { readFileSync } from 'node:fs'
import { createServer, request as forward } from 'node:http'
import type { AddressInfo } from 'node:net'
import { METHODS } from '../support/client-methods.ts'
import { CONTENTS } from '../support/examples/file-contents.ts'
import { HttpNode, ROOT_KEY } from '../support/nodes/http-node.ts'
import { Chromium } from './chromium.ts'
import type { Page } from './chromium.ts'

const scripts = new Map<string | undefined, string>()
const site = createServer((request, response) => {
  const { headers, method, url } = request
  // Only isolated pages have SharedArrayBuffer.
  response.setHeader('cross-origin-opener-policy', 'same-origin')
  response.setHeader('cross-origin-embedder-policy', 'require-corp')
  // The private listener refuses cross-origin requests, so the site proxies them.
  if (url?.startsWith('/db/') === true) {
    const target = { host: '127.0.0.1', port: node.port('private'), path: url, method, headers }
    request.pipe(forward(target, (answer) => answer.pipe(response.writeHead(answer.statusCode ?? 502, answer.headers))))
  } else if (!scripts.has(url)) response.end('a page')
  else response.writeHead(200, { 'content-type': 'text/javascript' }).end(scripts.get(url))
})
let node: HttpNode
let chromium: Chromium
let page: Page

beforeAll(async () => {
  await new Promise<void>((resolve) => site.listen(0, '127.0.0.1', resolve))
  const origin = `http://127.0.0.1:${(site.address() as AddressInfo).port}`
  // Only pages from these origins can use the root key.
  node = await HttpNode.start({ config: `allowedOrigins: ['${origin}']` })
  const url = `http://127.0.0.1:${node.port('public')}`
  const cluster = { url, privateUrl: origin, apiKey: await node.createKey(), rootKey: ROOT_KEY }
  execFileSync(process.execPath, ['scripts/build-client.ts'])
  const methods = await transform(readFileSync('test/support/client-methods.ts'), { loader: 'ts' })
  scripts.set('/client.js', readFileSync('build/client/index.js', 'utf8'))
  scripts.set('/methods.js', methods.code)
  const contents = await transform(readFileSync('test/support/examples/file-contents.ts'), { loader: 'ts' })
  scripts.set('/contents.js', contents.code)
  scripts.set(
    '/run.js',
    `import * as client from '/client.js'
    import { runMethod } from '/methods.js'
    export const run = (name) => runMethod(name, client, ${JSON.stringify(cluster)})`,
  )
  scripts.set(
    '/worker.js',
    `import { run } from '/run.js'; onmessage = async ({ data }) => postMessage(await run(data))`,
  )
  chromium = await Chromium.start()
  page = await chromium.open(origin)
  await page.run(`
    globalThis.inPage = (await import('/run.js')).run
    globalThis.insi = (await import('/client.js')).connect('${url}', '${cluster.apiKey}')
    globalThis.elsewhere = document.body.appendChild(document.createElement('iframe')).contentWindow.eval
    const worker = new Worker('/worker.js', { type: 'module' })
    globalThis.inWorker = (name) => new Promise((resolve) => {
      worker.onmessage = ({ data }) => resolve(data)
      worker.postMessage(name)
    })`)
})
afterAll(async () => {
  await chromium?.stop()
  site.closeAllConnections()
  site.close()
  await node?.stop()
})

describe.each(['inPage', 'inWorker'])('%s', (run) => {
  test.each(Object.entries(METHODS))('%s', async (name, [, result]) => {
    expect(await page.run(`return ${run}('${name}')`)).toEqual(result)
  })
})

test.each(Object.entries(CONTENTS))('%s is stored exactly, or the old file stays', async (name, [, outcome]) => {
  expect(await page.run(`return (await import('/contents.js')).outcomeOf('${name}', insi, elsewhere)`)).toBe(outcome)
})

test('a stream of several parts is stored exactly', async () => {
  const isSame = await page.run(`
    const numbers = new Int32Array(2_500_000).map((_, at) => at)
    await insi.blobs.set('numbers', (async function* () { yield numbers.subarray(0, 7); yield numbers.subarray(7) })())
    const stored = new Int32Array(await (await (await insi.blobs.get('numbers')).blob()).arrayBuffer())
    return stored.length === numbers.length && stored.every((one, at) => one === at)`)
  expect(isSame).toBe(true)
})
