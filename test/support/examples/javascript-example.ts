// Extracts the JavaScript examples from the documentation, so that tests can run them.
import { readFileSync } from 'node:fs'
import path from 'node:path'

const ROOT = path.resolve(import.meta.dirname, '../../..')
const LIVE_REFERENCE = 'docs/reference/LIVE-REFERENCE.md'

/** Returns the first example after `heading`. */
function exampleOf(document: string, heading = ''): string {
  const text = readFileSync(path.join(ROOT, document), 'utf8')
  return /^```js\n(.*?)^```$/ms.exec(text.slice(text.indexOf(heading)))?.[1] ?? ''
}

/** Makes an example use the given URL. It imports the package, and reads the API key from the environment. */
function withClient(example: string, url: string): string {
  const own = example.replace('http://localhost:8080', url)
  if (!own.includes("'insi-client'") || !own.includes(url)) throw new Error('the document has no example of the client')
  return own
}

/** The example from docs/GET-STARTED.md. */
export const clientExample = (url: string): string => withClient(exampleOf('docs/GET-STARTED.md'), url)

/** The worker from docs/QUEUES.md. */
export const workerExample = (url: string): string =>
  withClient(exampleOf('docs/QUEUES.md', '\n## A simple queue over HTTP\n'), url)

/** The script from docs/TOKENS.md, for `count` devices. */
export const provisioningExample = (url: string, count: number): string =>
  withClient(exampleOf('docs/TOKENS.md', '\n## Give each device an API key\n'), url).replace('10_000', String(count))

/** The example from docs/EVENTS.md, with this URL and token or API key. */
export function javascriptExample(url: string, key: string): string {
  const own = exampleOf('docs/EVENTS.md').replace('http://localhost:8080', url).replace("'TOKEN'", `'${key}'`)
  if (!own.includes(url) || !own.includes(key))
    throw new Error('docs/EVENTS.md has no example with an address and a token')
  return own
}

/** The function `follow` from docs/reference/LIVE-REFERENCE.md, and the example after `heading` that calls it. */
export function eventSourceExample(url: string, heading: string): string {
  const follow = exampleOf(LIVE_REFERENCE, '\n## EventSource\n').replace('http://localhost:8080', url)
  if (!follow.includes(url)) throw new Error(`${LIVE_REFERENCE} has no EventSource with an address`)
  return follow + exampleOf(LIVE_REFERENCE, `# ${heading}\n`)
}

/** The examples of the documents about pages, without those for a backend. */
export function pageExamples(): string[] {
  return ['docs/LIVE.md', 'docs/TOKENS.md', 'src/client/README.md']
    .flatMap((document) => [...readFileSync(path.join(ROOT, document), 'utf8').matchAll(/^```[jt]sx?\n(.*?)^```$/gms)])
    .map(([, code = '']) => code)
    .concat(exampleOf(LIVE_REFERENCE, '# Without the client\n'))
    .filter((code) => !code.includes('process.env'))
    .map((code) => (code.startsWith('const insi = connect') ? `import { connect } from 'insi-client'\n${code}` : code))
}
