// Builds the console: bundles src/console into a single page, console.html, which the server sends. Runs in `npm run build`.
// `npx node scripts/build-console.ts --watch` builds it again after each change. Reload the page to see it.
import { context } from 'esbuild'
import type { BuildResult, Plugin } from 'esbuild'
import { existsSync, readFileSync, writeFileSync } from 'node:fs'
import path from 'node:path'
import { gzipSync } from 'node:zlib'
import { CURES } from '../src/services/monitoring/health.ts'
import { standaloneRunbook } from './alerts/standalone-runbook.ts'
import { CONSOLE_LICENSES, noteBundled, writeLicenses } from './bundling/licenses.ts'

const ROOT = path.resolve(import.meta.dirname, '..')
const CONSOLE = path.join(ROOT, 'src/console')
const NODE_PARTS = path.join(CONSOLE, 'node-parts.ts')
/** The server loads the page from the directory that contains its own code, either src or dist. */
const TARGETS = ['src/http', 'dist/http']
  .map((folder) => path.join(ROOT, folder))
  .filter((folder) => existsSync(folder))

function writePage({ outputFiles = [] }: BuildResult): void {
  const builtFile = (extension: string): string =>
    outputFiles.find((file) => file.path.endsWith(extension))?.text.trim() ?? ''
  // A function, because the code contains patterns that replace() would expand.
  const page = readFileSync(path.join(CONSOLE, 'index.html'), 'utf8')
    .replace('<style></style>', () => `<style>${builtFile('.css')}</style>`)
    .replace('<script></script>', () => `<script>${builtFile('.js').replaceAll('</script', '<\\/script')}</script>`)
  for (const folder of TARGETS) writeFileSync(path.join(folder, 'console.html'), page)
  writeLicenses(CONSOLE_LICENSES)
  const [size, compressed] = [page, gzipSync(page)].map(({ length }) => `${Math.round(length / 1000)} KB`)
  console.log(`console.html: ${size}, compressed ${compressed}`)
}

const page: Plugin = {
  name: 'page',
  setup: ({ onEnd }) => onEnd((result) => (result.errors.length === 0 ? writePage(result) : undefined)),
}
/**
 * The editor would add its styles to the document as an element, which the Content-Security-Policy of the page blocks. It already has a way
 * around this for shadow roots: style sheets that are created in JavaScript.
 */
const styles: Plugin = {
  name: 'styles',
  setup: ({ onLoad }) =>
    onLoad({ filter: /style-mod[\\/]src[\\/]style-mod\.js$/ }, ({ path: file }) => {
      const [before, after, ...others] = readFileSync(file, 'utf8').split('!root.head && root.adoptedStyleSheets')
      if (after === undefined || others.length > 0) throw new Error(`${file} has changed. Adapt this plugin.`)
      return { contents: `${before}root.adoptedStyleSheets${after}`, loader: 'js' }
    }),
}
/** The runbooks of the problems that the console shows, and those that they link to. */
const runbooks: Plugin = {
  name: 'runbooks',
  setup: ({ onLoad, onResolve }) => {
    onResolve({ filter: /^insi-runbooks$/ }, ({ path: name }) => ({ path: name, namespace: 'runbooks' }))
    onLoad({ filter: /./, namespace: 'runbooks' }, () => {
      const texts = new Map(Object.keys(CURES).map((name) => [name, standaloneRunbook(name)]))
      // The loop also visits the runbooks that it adds.
      for (const text of texts.values())
        for (const [, name = ''] of text.matchAll(/\]\((Insi\w+)\.md\)/g))
          if (!texts.has(name)) texts.set(name, standaloneRunbook(name))
      return { contents: JSON.stringify(Object.fromEntries(texts)), loader: 'json' }
    })
  },
}
const build = await context({
  entryPoints: [path.join(CONSOLE, 'app.tsx')],
  outdir: CONSOLE,
  write: false,
  bundle: true,
  minify: true,
  format: 'iife',
  target: 'es2024',
  alias: { 'node:buffer': NODE_PARTS, 'node:zlib': NODE_PARTS },
  inject: [NODE_PARTS],
  plugins: [noteBundled, page, runbooks, styles],
  logLevel: 'warning',
})
if (process.argv.includes('--watch')) {
  await build.watch()
} else {
  await build.rebuild()
  await build.dispose()
}
