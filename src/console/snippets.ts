// Ready-to-run code for what is on the screen.
import { shellQuoted } from '../base/shell-quoted.ts'
import { CONSOLE_PATH } from '../contract/route.ts'
import { scopeOf } from './databases.tsx'
import type { Place } from './databases.tsx'
import { BASE_PATH, BASE_URL } from './session.ts'

/** Where apps send their requests. */
const API_URL = apiUrl()

function apiUrl(): string {
  const { apiUrl: nodeUrl, consolePort } = document.documentElement.dataset
  // The path ends up in code that people copy.
  if (nodeUrl === undefined) return CONSOLE_PATH.test(BASE_PATH) ? BASE_URL : location.origin
  // This listener serves only the console. The browser's name for the host is only the node's if there is no proxy in between.
  const url = new URL(nodeUrl)
  if (location.port === consolePort && location.protocol === url.protocol && BASE_PATH === '')
    url.hostname = location.hostname
  return url.origin
}

const PATHS = { values: 'get', cache: 'cache/get' } as const

export function snippetsOf(place: Place, key: string): Readonly<Record<string, string>> {
  const { page } = place
  // The address can contain any text, which must not end up in code.
  const { db } = scopeOf(place)
  const isEscaped = key.includes('\\x')
  const query = (db === undefined ? '' : `&db=${db}`) + (isEscaped ? '&key_encoding=escaped' : '')
  const scope = [...(db === undefined ? [] : [`db: ${db}`]), ...(isEscaped ? ["keyEncoding: 'escaped'"] : [])].join(
    ', ',
  )
  const url = `${API_URL}/db/api/v1/${PATHS[page]}?key=${encodeURIComponent(key)}${query}`
  const text = JSON.stringify(key)
  return {
    curl: `curl -H "Authorization: Bearer $INSI_API_KEY" ${shellQuoted(url)}`,
    TypeScript: `import { connect } from 'insi-client'

const insi = connect('${API_URL}', process.env.INSI_API_KEY)
console.log(await insi.${page}${scope && `.in({ ${scope} })`}.get(${text}))`,
    Python: `import json, os, urllib.request

request = urllib.request.Request(
    ${JSON.stringify(url)},
    headers={"Authorization": "Bearer " + os.environ["INSI_API_KEY"]},
)
print(json.load(urllib.request.urlopen(request))["data"])`,
  }
}

/** `pattern` is what the page is subscribed to. */
export function publishSnippets(pattern: string, data: string): Readonly<Record<string, string>> {
  const topic = pattern.replaceAll(/(?<=^|[.:])[*>](?=[.:]|$)/g, 'example')
  const url = `${API_URL}/db/api/v1/events`
  return {
    curl: `curl -X POST -H "Authorization: Bearer $INSI_API_KEY" ${url} \\
  -d ${shellQuoted(`{"topic": ${JSON.stringify(topic)}, "data": ${data}}`)}`,
    TypeScript: `import { connect } from 'insi-client'

const insi = connect('${API_URL}', process.env.INSI_API_KEY)
for await (const { data } of await insi.events.subscribe(${JSON.stringify(pattern)})) console.log(data)`,
  }
}
