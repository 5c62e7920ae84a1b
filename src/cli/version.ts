// The version of insic. The bundle in dist/bin is as far from package.json as this file.
import { readFileSync } from 'node:fs'

export function insicVersion(): string {
  const text = readFileSync(new URL('../../package.json', import.meta.url), 'utf8')
  return (JSON.parse(text) as { readonly version: string }).version
}
