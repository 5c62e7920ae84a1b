// Turns a bundle into a script with a code cache, like those in the executable. A node then starts with a fifth less work. The compile
// cache of Node.js saves less, because it lacks the functions that are compiled at their first call.
import type { BuildOptions, OutputFile, Plugin } from 'esbuild'
import { builtinModules } from 'node:module'
import path from 'node:path'
import { setFlagsFromString } from 'node:v8'
import { Script } from 'node:vm'
import { includeFiles } from '../../scripts/bundling/include-files.ts'
import { PROGRAM_EXTERNALS } from '../../scripts/bundling/program-bundle.ts'

/** Loads all that is not bundled with require(), because a script with a code cache cannot import. */
const required: Plugin = {
  name: 'required',
  setup({ onLoad, onResolve }) {
    const namespace = 'required'
    const filter = new RegExp(`^(node:.*|${[...builtinModules, ...PROGRAM_EXTERNALS].join('|')})$`)
    onResolve({ filter: /./, namespace }, () => ({ external: true }))
    onResolve({ filter }, (file) => ({ path: file.path, namespace }))
    onResolve({ filter: /\/s3-sdk\.ts$/ }, (file) => ({ path: path.join(file.resolveDir, file.path), namespace }))
    onLoad({ filter: /./, namespace }, (file) => ({
      contents: `module.exports = require(${JSON.stringify(file.path)})`,
    }))
  },
}

const options: BuildOptions = {
  banner: { js: '(async (require, importMeta) => { "use strict";' },
  footer: { js: '})' },
  define: { 'import.meta': 'importMeta' },
  plugins: [required, includeFiles({ names: /./ })],
}

/** With other flags for V8, the cache is ignored. */
const STARTER = `const { readFileSync } = require('node:fs')
const dirname = __filename.slice(0, -'.js'.length)
const filename = dirname + '/main.js'
require('node:vm').runInThisContext(readFileSync(filename, 'utf8'), { filename, cachedData: readFileSync(filename + '.cache') })(
  require, { dirname, filename, url: require('node:url').pathToFileURL(filename).href })`

function filesOf({ path: filename, text }: OutputFile): Record<string, string | Buffer> {
  // A single character that is not ASCII would double the size of the text in memory.
  const code = text
    .replace(/^#!.*/, '')
    .replace(/[\u0080-\uffff]/g, (character) => `\\u${character.charCodeAt(0).toString(16).padStart(4, '0')}`)
  setFlagsFromString('--no-lazy')
  const script = new Script(code, { filename })
  setFlagsFromString('--lazy')
  return {
    [filename]: code,
    [`${filename}.cache`]: script.createCachedData(),
    [`${path.dirname(filename)}.js`]: STARTER,
  }
}

export const PRECOMPILED = { type: 'commonjs', options, filesOf }
