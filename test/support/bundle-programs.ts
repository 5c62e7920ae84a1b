// Jest runs this once, before all tests.
import { build, stop } from 'esbuild'
import type { Plugin } from 'esbuild'
import { mkdir, rename, writeFile } from 'node:fs/promises'
import path from 'node:path'
import { includeFiles } from '../../scripts/bundling/include-files.ts'
import { PROGRAM_BUNDLE, PROGRAM_EXTERNALS, lateBuiltIns } from '../../scripts/bundling/program-bundle.ts'
import { FWIT_T, INSIC, INSID, PROGRAMS, ROOT } from './programs.ts'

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

export default function bundlePrograms(): Promise<void> {
  return bundle(
    ROOT,
    PROGRAMS,
    [INSID, INSIC, FWIT_T].map((file) => path.basename(file, '.js')),
  )
}

/** Bundles programs from the sources in `root` to `directory`. */
export async function bundle(root: string, directory: string, names: readonly string[]): Promise<void> {
  const { outputFiles } = await build({
    ...PROGRAM_BUNDLE,
    // In a directory, because the programs expect insid.js in the parent directory, as in the source.
    entryPoints: names.map((name) => ({ in: path.join(root, `src/bin/${name}.ts`), out: `${name}/main` })),
    outdir: directory,
    external: [...PROGRAM_EXTERNALS],
    plugins: [s3, includeFiles({ names: /./ }), lateBuiltIns(['http'])],
    write: false,
  })
  const starters = names.map((name) => ({
    path: path.join(directory, `${name}.js`),
    contents: `import './${name}/main.js'`,
  }))
  // Without it, Node.js parses each file twice to find out that it is a module.
  const manifest = { path: path.join(directory, 'package.json'), contents: '{"type":"module"}' }
  for (const { path: file, contents } of [manifest, ...outputFiles, ...starters]) {
    await mkdir(path.dirname(file), { recursive: true })
    // Another run of the tests may be starting these programs.
    await writeFile(`${file}.${process.pid}`, contents)
    await rename(`${file}.${process.pid}`, file)
  }
  // Otherwise, its process keeps that of the tests running.
  await stop()
}
