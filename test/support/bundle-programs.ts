// Jest runs this once, before all tests.
import { build, stop } from 'esbuild'
import type { Plugin } from 'esbuild'
import { createHash } from 'node:crypto'
import { globSync, readFileSync } from 'node:fs'
import { mkdir, readFile, rename, rm, writeFile } from 'node:fs/promises'
import path from 'node:path'
import { includeFiles } from '../../scripts/bundling/include-files.ts'
import { PROGRAM_BUNDLE, PROGRAM_EXTERNALS, lateBuiltIns } from '../../scripts/bundling/program-bundle.ts'
import { PRECOMPILED } from './precompiled.ts'
import { FWIT_T, INSIC, INSID, IS_PRECOMPILED, PROGRAMS, ROOT } from './programs.ts'

/** Leaves this module out of the bundles. Otherwise, every program would load the S3 SDK when it starts. */
const s3: Plugin = {
  name: 's3',
  setup({ onResolve }) {
    onResolve({ filter: /\/s3-sdk\.ts$/ }, ({ resolveDir, path: file }) => ({
      path: path.join(resolveDir, file),
      external: true,
    }))
  },
}

/** ES modules, as in dist. */
const MODULES: typeof PRECOMPILED = {
  type: 'module',
  options: { external: [...PROGRAM_EXTERNALS], plugins: [s3, includeFiles({ names: /./ }), lateBuiltIns(['http'])] },
  filesOf({ path: file, text }) {
    const directory = path.dirname(file)
    return { [file]: text, [`${directory}.js`]: `import './${path.basename(directory)}/main.js'` }
  },
}

const INPUTS = ['{src,scripts/bundling}/**/*.*', 'test/support/*.ts', 'package.json', 'node_modules/.package-lock.json']

/** Does nothing if the programs are up to date. */
export default async function bundlePrograms(): Promise<void> {
  const hash = createHash('sha256').update(`${ROOT} ${process.version}`)
  for (const file of globSync(INPUTS, { cwd: ROOT }).toSorted())
    hash.update(file).update(readFileSync(path.join(ROOT, file)))
  const [stamp, digest] = [path.join(PROGRAMS, 'inputs.sha256'), hash.digest('hex')]
  if (digest === (await readFile(stamp, 'utf8').catch(() => null))) return
  await rm(stamp, { force: true })
  const names = [INSID, INSIC, FWIT_T].map((file) => path.basename(file, '.js'))
  await bundle(ROOT, PROGRAMS, names, IS_PRECOMPILED ? PRECOMPILED : MODULES)
  await writeFile(stamp, digest)
}

/** Bundles programs from the sources in `root` to `directory`. */
export async function bundle(root: string, directory: string, names: readonly string[], form = MODULES): Promise<void> {
  const { outputFiles } = await build({
    ...PROGRAM_BUNDLE,
    ...form.options,
    // In a directory, because the programs expect insid.js in the parent directory, as in the source.
    entryPoints: names.map((name) => ({ in: path.join(root, `src/bin/${name}.ts`), out: `${name}/main` })),
    outdir: directory,
    write: false,
  })
  // Without it, Node.js parses each file twice to find out that it is a module.
  const manifest = [path.join(directory, 'package.json'), JSON.stringify({ type: form.type })] as const
  for (const [file, contents] of [manifest, ...outputFiles.flatMap((one) => Object.entries(form.filesOf(one)))]) {
    await mkdir(path.dirname(file), { recursive: true })
    // Another run of the tests may be starting these programs.
    await writeFile(`${file}.${process.pid}`, contents)
    await rename(`${file}.${process.pid}`, file)
  }
  // Otherwise, its process keeps that of the tests running.
  await stop()
}
