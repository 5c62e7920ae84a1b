// Bundles insic and insid into single files in dist. Otherwise, they would spend half of their startup time on finding and reading
// hundreds of files. Runs after tsc in `npm run build`.
import { build } from 'esbuild'
import { chmodSync, readFileSync, writeFileSync } from 'node:fs'
import { builtinModules } from 'node:module'
import path from 'node:path'
import { ADDONS } from './binary/packages.ts'
import { includeFiles } from './bundling/include-files.ts'
import { CONSOLE_LICENSES, LICENSES_FILE, noteBundled, noteFile, writeLicenses } from './bundling/licenses.ts'
import { PROGRAM_BUNDLE, PROGRAM_EXTERNALS, lateBuiltIns } from './bundling/program-bundle.ts'

const DIST = path.resolve(import.meta.dirname, '../dist')

const PROGRAMS = [
  // Most commands need only a few Node.js modules.
  { file: 'bin/insic.js', late: builtinModules },
  { file: 'bin/insid/main.js', late: ['http'] },
  { file: 'bin/insid/quick-healthcheck.js', late: builtinModules },
]

/**
 * V8 keeps the source in memory, with two bytes for each character if one of them needs two. esbuild leaves such characters only in
 * comments, and in regular expressions and their patterns, where an escape means the same.
 */
const asAscii = (source: string): string =>
  source.replaceAll(/[\u0080-\uffff]/g, (one) => `\\u${one.charCodeAt(0).toString(16).padStart(4, '0')}`)

for (const { file, late } of PROGRAMS) {
  const entry = path.join(DIST, file)
  await build({
    ...PROGRAM_BUNDLE,
    entryPoints: [entry],
    outfile: entry,
    allowOverwrite: true,
    external: [...PROGRAM_EXTERNALS, 'ws', path.join(DIST, 'archive/s3/s3-sdk.js')],
    // package.json stays a separate file, so that an image can have a different version.
    plugins: [includeFiles({ names: /\.html$/ }), lateBuiltIns(late), noteBundled],
  })
  writeFileSync(entry, asAscii(readFileSync(entry, 'utf8')))
}
// The image has the addons, whose packages lack the licenses of what is compiled into them.
for (const { loader } of Object.values(ADDONS)) noteFile(path.join(DIST, '../node_modules', loader))
writeLicenses(path.join(DIST, LICENSES_FILE), CONSOLE_LICENSES)
for (const program of ['insic', 'insid', 'insi-reconciler', 'fwit-t'])
  chmodSync(path.join(DIST, `bin/${program}.js`), 0o755)
