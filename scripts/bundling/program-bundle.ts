// What all bundles of the programs have in common: those in dist, and those that tests start.
import type { BuildOptions, Plugin } from 'esbuild'

/**
 * Loads these modules of Node.js only when they are needed, and not as ES modules, which would evaluate everything in them. For http, this
 * includes fetch and WebSocket, and takes a tenth of the startup time.
 */
export const lateBuiltIns = (modules: readonly string[]): Plugin => ({
  name: 'late-built-ins',
  setup({ onLoad, onResolve }) {
    onResolve({ filter: /^[a-z]/ }, ({ path }) =>
      modules.includes(path.replace('node:', '')) ? { path, namespace: 'built-in' } : undefined,
    )
    onLoad({ filter: /./, namespace: 'built-in' }, ({ path }) => ({
      contents: `module.exports = process.getBuiltinModule('${path}')`,
    }))
  },
})

export const PROGRAM_BUNDLE = {
  bundle: true,
  platform: 'node',
  format: 'esm',
  target: 'node22',
  // Some dependencies are CommonJS and call require(). An old Node.js must get as far as the check of its version.
  banner: { js: "const require = process.getBuiltinModule?.('node:module').createRequire(import.meta.url)" },
  logLevel: 'warning',
} as const satisfies BuildOptions

/** Native addons, and what programs load only when they need it: to create a certificate, and to log to a terminal. */
export const PROGRAM_EXTERNALS = ['classic-level', 'snappy', '@node-rs/crc32', '@peculiar/x509', 'pino-pretty']
