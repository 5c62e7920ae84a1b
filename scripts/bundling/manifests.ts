// Writes a small package.json for each bundled library, because that is how scanners find JavaScript packages in an image. Their folders
// contain no code, so they do not affect how Node.js resolves modules.
import { mkdirSync, writeFileSync } from 'node:fs'
import path from 'node:path'
import { read } from './compiled-in.ts'
import { namesInLicenses } from './licenses.ts'

const LOCK_FILE = path.resolve(import.meta.dirname, '../../package-lock.json')

interface Lock {
  readonly packages: Readonly<Record<string, { name?: string; version: string; license?: string }>>
}

/** The file of licenses names the libraries of all bundles. */
export function writeManifests(target: string, licensesFile: string): void {
  const bundled = new Set(namesInLicenses(read(licensesFile)))
  for (const [place, found] of Object.entries((JSON.parse(read(LOCK_FILE)) as Lock).packages)) {
    const { license, name = place.split('node_modules/').at(-1), version } = found
    if (!bundled.has(`${name} ${version}`)) continue
    const folder = path.join(target, `${name}@${version}`)
    mkdirSync(folder, { recursive: true })
    writeFileSync(path.join(folder, 'package.json'), `${JSON.stringify({ name, version, license })}\n`)
  }
}
