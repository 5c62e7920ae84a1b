// `npm test`: the quick tests that run inside one process. test/README.md lists the others, which have their own configuration.
import { existsSync } from 'node:fs'
import { availableParallelism } from 'node:os'
import path from 'node:path'
import { useDeadlines } from './test/support/deadlines.ts'

// Each worker imports most of the code, which takes half as long if Node.js has kept it compiled. V8 cannot count the branches of such code.
if (process.argv.some((word) => /^--(collect-?)?coverage/i.test(word))) delete process.env['NODE_COMPILE_CACHE']
else process.env['NODE_COMPILE_CACHE'] ??= path.join(import.meta.dirname, 'node_modules/.cache/tests')

/** Patterns for `testMatch`. They leave out a file that runs earlier releases if this is a source archive, but never in CI. */
export function needsHistory(file) {
  if (process.env['CI'] !== undefined || existsSync(path.join(import.meta.dirname, '.git'))) return []
  process.stderr.write(`Left out: ${file}, which needs a Git checkout.\n`)
  return [`!**/${file}`]
}

/** The slower suites name each file. */
const isBrief = !process.argv.some((word) => /^--(config|verbose)/.test(word))

export default {
  testMatch: ['<rootDir>/test/{chart,conformance,http,raft,redis,sim,surface,tidy,unit}/**/*.test.ts'],
  // These belong to `npm run test:long`.
  testPathIgnorePatterns: ['<rootDir>/test/sim/', '\\.long\\.test\\.ts$'],
  // Jest would take the manifests for packages.
  modulePathIgnorePatterns: ['/dist/bundled/'],
  runtime: '<rootDir>/test/support/plain-modules.js',
  testEnvironment: '<rootDir>/test/support/plain-modules.js',
  setupFilesAfterEnv: ['<rootDir>/test/support/before-tests.js'],
  reporters: [
    ...(isBrief ? ['<rootDir>/test/support/progress-reporter.js', 'summary'] : ['default']),
    '<rootDir>/test/support/file-results-reporter.js',
  ],
  transform: {},
  coverageProvider: 'v8',
  collectCoverageFrom: ['src/**/*.{ts,tsx}'],
  coverageReporters: ['text', 'html'],
  // Some of the time is waiting for timers and sockets, so four at once fit two cores. Each more has to import and compile the same code.
  maxWorkers: Math.max(4, availableParallelism() - 1),
  // Long enough to store the compiled modules.
  workerGracefulExitTimeout: 10_000,
  ...useDeadlines('quick'),
}
