// Builds the single executable: Node.js with insid, insic, fwit-t and their native addons inside. It needs neither Node.js nor npm to run.
import { execFileSync } from 'node:child_process'
import type { StdioOptions } from 'node:child_process'
import { linkSync, mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import path from 'node:path'
import { PROGRAMS } from '../src/bin/executable/programs.ts'
import { SCRIPTS, bundleExecutable } from './binary/bundle.ts'
import { withoutSymbols } from './binary/elf.ts'
import { PLATFORMS, nativeParts } from './binary/packages.ts'
import { CONSOLE_LICENSES, LICENSES_FILE, noteRuntime, writeLicenses } from './bundling/licenses.ts'
import { parseCommandLine, refuseCommandLine } from './command-line.ts'

const HELP = `npm run build:binary -- [options]: build an executable that needs neither Node.js nor npm
  --platform ${Object.keys(PLATFORMS).join('|')}   (default: the platform of this machine)
  --output DIR   where to create insid, insic and fwit-t, which are the same file (default build)
Examples:
  npm run build:binary && ./build/insid --host
  npm run build:binary -- --platform linux/arm64 --output build/arm64`

const QUIET: StdioOptions = ['ignore', 'ignore', 'inherit']
const CODE_CACHE = path.resolve(import.meta.dirname, 'binary/code-cache.ts')

const local = Object.keys(PLATFORMS).find(
  (name) => name.startsWith(process.platform) && PLATFORMS[name] === process.arch,
)
const values = parseCommandLine({ platform: { type: 'string' }, output: { type: 'string', default: 'build' } }, HELP)
const platform = values.platform ?? local ?? refuseCommandLine('--platform is missing', HELP)
const cpu = PLATFORMS[platform] ?? refuseCommandLine(`there is no executable for ${platform}`, HELP)
const output = path.resolve(values.output)

const work = mkdtempSync(path.join(tmpdir(), 'insi-build-'))
try {
  const { runtime, addons } = nativeParts(cpu, work)
  writeFileSync(path.join(work, 'node'), withoutSymbols(readFileSync(runtime)), { mode: 0o755 })
  await bundleExecutable(work)
  mkdirSync(output, { recursive: true })
  noteRuntime(runtime)
  writeLicenses(path.join(output, LICENSES_FILE), CONSOLE_LICENSES)
  const [first = '', ...others] = Object.keys(PROGRAMS).map((name) => path.join(output, name))
  for (const file of [first, ...others]) rmSync(file, { force: true })
  const scripts = Object.keys(SCRIPTS).flatMap((name) => [`${name}.js`, codeCacheOf(name)])
  const options = {
    main: 'main.cjs',
    output: first,
    executable: 'node',
    disableExperimentalSEAWarning: true,
    assets: { ...addons, ...Object.fromEntries(scripts.map((name) => [name, name])) },
  }
  writeFileSync(path.join(work, 'sea.json'), JSON.stringify(options))
  execFileSync(process.execPath, ['--build-sea', 'sea.json'], { cwd: work, stdio: QUIET })
  for (const file of others) linkSync(first, file)
  console.log(`Created ${[first, ...others].join(', ')}.`)
} finally {
  rmSync(work, { recursive: true, force: true })
}

/** Creates the code cache of a script, which only works on the platform that created it. For others, it is empty. */
function codeCacheOf(script: string): string {
  const name = `${script}.cache`
  const used = script === 'insic' ? ['--used'] : []
  if (platform !== local) writeFileSync(path.join(work, name), '')
  else execFileSync(process.execPath, [CODE_CACHE, `${script}.js`, name, ...used], { cwd: work, stdio: QUIET })
  return name
}
