// The build ships the licenses and manifests of the code that it bundles.
import { globSync, readFileSync } from 'node:fs'
import path from 'node:path'
import { ROOT } from '../../support/programs.ts'

const read = (file: string): string => readFileSync(path.join(ROOT, file), 'utf8')
/** esbuild names each module in a comment, unless it minifies. */
const packagesIn = (bundle: string): string[] =>
  [...read(bundle).matchAll(/^\/\/ .*node_modules\/((?:@[^/]+\/)?[^/]+)/gm)].map(([, name = '']) => name)

const licenses = read('dist/THIRD-PARTY-LICENSES.txt')
const names = [...licenses.matchAll(/Included software =+\n([^\s,]+)/g)].map(([, name]) => name)

test('dist names every package in its programs, and no tool of the build', () => {
  const bundled = ['dist/bin/insic.js', 'dist/bin/insid/main.js'].flatMap(packagesIn)
  expect(bundled).toContain('koa')
  expect(bundled.filter((name) => !names.includes(name))).toEqual([])
  expect(names).not.toContain('esbuild')
})

test('scanners find a manifest for every bundled library, in a folder without code', () => {
  const files = globSync('dist/bundled/**/*.*', { cwd: ROOT }).filter((file) => !/@\d[^/]*$/.test(file))
  expect(files.filter((file) => path.basename(file) !== 'package.json')).toEqual([])
  const manifests = files.map((file) => JSON.parse(read(file)) as Record<string, string>)
  const libraries = [...licenses.matchAll(/Included software =+\n(\S+ \d\S*)\n/g)].map(([, title]) => title)
  expect(new Set(manifests.map(({ name, version }) => `${name} ${version}`))).toEqual(new Set(libraries))
  expect(manifests.filter(({ license }) => !license)).toEqual([])
  expect(manifests.map(({ name }) => name)).toEqual(expect.arrayContaining(['undici', 'wasmoon-lua5.1', 'preact']))
})

test('dist has the licenses of Lua, of the Kubernetes and S3 clients, and of the libraries in the console', () => {
  const clients = ['@kubernetes/client-node', '@aws-sdk/client-s3']
  expect(names).toEqual(expect.arrayContaining(['Lua', 'wasmoon-lua5.1', ...clients, 'preact', '@picocss/pico']))
  expect(licenses).toMatch(/Lua\.org, PUC-Rio\.\s+Permission is hereby granted/)
})

test.each([
  ['snappy', '@napi-rs/snappy'],
  ['@node-rs/crc32', '@node-rs/crc32'],
])('dist names every Rust crate that has left its path in the addon of %s', (name, addonName) => {
  const installed = globSync(path.join(ROOT, `node_modules/${addonName}-*/*.node`))
  const code = installed.map((file) => readFileSync(file, 'latin1')).join()
  const paths = code.matchAll(/(?:index\.crates\.io-\w+|rust\/deps)\/([\w-]+?)-\d+\./g)
  const crates = new Set([...paths].map(([, crate = '']) => crate))
  const own = licenses.split(/Included software =+\n/).filter((one) => one.includes(`, in ${name}\n`))
  const words = own.join().split(/[\s,:]/)
  expect(crates).toContain('napi')
  expect([...crates].filter((crate) => !words.includes(crate))).toEqual([])
})

test('the client contains only our own code', () => {
  expect(packagesIn('build/client/index.js')).toEqual([])
})
