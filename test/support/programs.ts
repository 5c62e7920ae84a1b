// The programs that tests start as processes. They are bundles of the current source, made by bundle-programs.ts, because
// starting a node from a bundle takes half as much work as from source.
import path from 'node:path'
import { HAS_ALL_CASES } from './run-count.ts'

export const ROOT = path.resolve(import.meta.dirname, '../..')
/** With all cases, and with another Node.js than that of the checkout, the programs load their code as those in dist do. */
export const IS_PRECOMPILED = !HAS_ALL_CASES && process.execPath.endsWith('/node_modules/node/bin/node')
export const PROGRAMS = path.join(
  ROOT,
  'node_modules/.cache',
  IS_PRECOMPILED ? 'precompiled-programs' : 'test-programs',
)

export const INSID = path.join(PROGRAMS, 'insid.js')
export const INSIC = path.join(PROGRAMS, 'insic.js')
export const FWIT_T = path.join(PROGRAMS, 'fwit-t.js')

/** Environment variables for these programs. */
export const PROGRAM_ENVIRONMENT = {
  PATH: process.env['PATH'],
  // As if started with npx, so that they print commands for a checkout.
  npm_command: 'exec',
  NODE_COMPILE_CACHE: path.join(PROGRAMS, 'compile-cache'),
}
