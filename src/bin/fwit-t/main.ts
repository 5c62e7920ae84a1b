// The command line of fwit-t: parses the flags, shows the test live on stderr, and prints the summary on stdout.
import { CommanderError, InvalidArgumentError, Option } from 'commander'
import type { Command } from 'commander'
import { parseTypedDurationMs, parseSizeBytes } from '../../base/amounts.ts'
import { systemClock } from '../../base/clock.ts'
import { systemRandom } from '../../base/random.ts'
import { mayColor, processEnvironment } from '../../config/environment.ts'
import { VALUE_BYTES_MAX_DEFAULT } from '../../contract/limits.ts'
import type { TestedCluster } from '../../stress/sender.ts'
import { MEASURED_KINDS } from '../../stress/measurements.ts'
import type { MeasuredKind } from '../../stress/measurements.ts'
import { jsonOf, progressOf, screenOf, summaryOf, Screen, shownLine } from '../../stress/report.ts'
import { SetupError, StressRun } from '../../stress/run.ts'
import type { RunOptions } from '../../stress/run.ts'
import { insidProcess } from '../insid/commands.ts'
import { hidePasswordsInErrors, ignoreClosedOutput, stopRequested, createProgram } from '../program.ts'

const OUTPUTS = ['table', 'json'] as const
const DISTRIBUTIONS = ['uniform', 'skewed'] as const
const CLUSTER_SIZE_DEFAULT = 3
const DURATION_MS_DEFAULT = 60_000
/** Timers cannot run much longer. */
const DURATION_MS_MAX = 500 * 3_600_000
const VALUE_BYTES_DEFAULT = 256
const REDIS_URL = /^rediss?:\/\/[^/?#@]+$/
const MIX_DEFAULT = 'get=35,set=20,cas=5,delete=3,bump=7,cache-get=12,cache-set=8,txn=3,publish=10,upload=1,download=2'

interface Flags {
  readonly clusterSize?: number
  readonly chaos?: boolean
  readonly target?: readonly string[]
  readonly private?: readonly string[]
  readonly redis?: readonly string[]
  readonly key?: string
  readonly skipVerify?: boolean
  readonly entities: number
  readonly keys: number
  readonly duration?: number
  readonly rate: number
  readonly mix?: ReadonlyMap<MeasuredKind, number>
  readonly valueSize?: number
  readonly distribution: (typeof DISTRIBUTIONS)[number]
  readonly output: (typeof OUTPUTS)[number]
}

interface Parsed {
  readonly options: RunOptions
  readonly isJson: boolean
}

/** Exit codes. */
export const EXIT = { kept: 0, broken: 1, unusable: 2, interrupted: 130 } as const

const EXAMPLES = `
Examples:
  fwit-t                                      test a temporary cluster of three nodes for a minute
  fwit-t --chaos --duration 30m               also kill, pause and disconnect its nodes, and fill their disks
  fwit-t --cluster-size 5 --entities 50 --rate 500 --duration 5m
  fwit-t --mix get=90,set=10 --distribution skewed --value-size 4KiB
  fwit-t --duration 30s -o json | jq .operations
  fwit-t --target http://localhost:8080 --private http://localhost:8081 --key "$(insic root-key)"
                                              test an existing cluster, using new tenants that are deleted at the end

Operations for --mix, each with a weight: ${MEASURED_KINDS.join(', ')}

fwit-t checks every response. Exit codes:
  ${EXIT.kept}  the cluster kept its promises, even if you ended the run with Ctrl-C
  ${EXIT.broken}  it broke one; the output shows which one, and the operations involved
  ${EXIT.unusable}  invalid flags, or the cluster could not be tested
  ${EXIT.interrupted}  interrupted before there was anything to check

Press Ctrl-C twice to skip the final checks. Nothing is left behind in either case.
`

const REDRAW_MS = 500
const LINE_MS = 10_000

/** Resolves with the exit code. */
export async function main(words: readonly string[]): Promise<number> {
  // Clean up even if the output is closed.
  ignoreClosedOutput()
  hidePasswordsInErrors()
  let exitCode: number = EXIT.kept
  const program = buildProgram(processEnvironment()['INSI_API_KEY'], async (parsed) => {
    exitCode = await test(parsed)
  })
  try {
    await program.parseAsync(words, { from: 'user' })
    return exitCode
  } catch (error) {
    if (error instanceof CommanderError) return error.exitCode === 0 ? EXIT.kept : EXIT.unusable
    if (!(error instanceof SetupError)) throw error
    process.stderr.write(`fwit-t: ${error.message}\n`)
    return EXIT.unusable
  }
}

async function test({ isJson, options }: Parsed): Promise<number> {
  const run = new StressRun(options, { clock: systemClock, random: systemRandom, insid: insidProcess() })
  const [ending, leaving] = [new AbortController(), new AbortController()]
  void stopRequested(() => leaving.abort()).then(() => ending.abort())
  // The terminal was closed, so no one can read the summary.
  process.once('SIGHUP', () => {
    for (const controller of [ending, leaving]) controller.abort()
  })
  const stopShowing = show(run)
  try {
    await run.run({ ending: ending.signal, leaving: leaving.signal }).finally(stopShowing)
  } catch (error) {
    if (run.remains !== null) process.stderr.write(`fwit-t: ${run.remains}\n`)
    throw error
  }
  if (ending.signal.aborted && run.measurements.count === 0) return EXIT.interrupted
  const isColored = mayColor(processEnvironment(), process.stdout)
  const text = summaryOf(run).map((line) => `${shownLine(line, isColored)}\n`)
  process.stdout.write(isJson ? `${JSON.stringify(jsonOf(run))}\n` : text.join(''))
  return run.scorecard.violationCount === 0 ? EXIT.kept : EXIT.broken
}

/** Shows progress until the returned function is called: redrawn in place on a terminal, otherwise as lines. */
function show(run: StressRun): () => void {
  const environment = processEnvironment()
  if (process.stderr.isTTY && environment['TERM'] !== 'dumb') {
    const screen = new Screen(process.stderr, mayColor(environment, process.stderr))
    screen.draw(screenOf(run))
    const timer = systemClock.every(REDRAW_MS, () => screen.draw(screenOf(run)))
    return () => {
      timer.cancel()
      screen.clear()
    }
  }
  const print = (): void => void process.stderr.write(`${progressOf(run)}\n`)
  print()
  const timer = systemClock.every(LINE_MS, print)
  return () => timer.cancel()
}

/** Rejects with a CommanderError for invalid flags. */
export function buildProgram(apiKey: string | undefined, action: (parsed: Parsed) => Promise<void>): Command {
  return createProgram('fwit-t', 'Load-tests an Insi cluster and verifies its guarantees.', EXAMPLES)
    .option('--cluster-size <n>', 'nodes of the temporary cluster (default: 3)', countOf(1, 9))
    .option('--chaos', 'kill, pause and disconnect nodes of the temporary cluster during the run, and fill their disks')
    .option('--target <url...>', 'test an existing cluster instead: the public URLs of its nodes')
    .option('--private <url...>', 'the private URLs of the same nodes, to create tenants')
    .option('--redis <url...>', 'the Redis URLs of the same nodes, such as redis://localhost:6379')
    .option('--key <key>', 'the root key of the existing cluster (default: INSI_API_KEY)')
    .option('--skip-verify', 'accept any TLS certificate')
    .option('--duration <duration>', 'how long to run, such as 30s or 5m (default: 1m)', durationOf)
    .option('--rate <n>', 'requests per second', countOf(1, 100_000), 200)
    .option('--entities <n>', 'number of tenants', countOf(1, 1_000), 10)
    .option('--keys <n>', 'keys per tenant', countOf(1, 100_000), 20)
    .option('--mix <operations>', `operations with their weights (default: ${MIX_DEFAULT})`, mixOf)
    .option('--value-size <size>', 'size of values and events (default: 256 bytes)', sizeOf)
    .addOption(
      new Option('--distribution <name>', 'how requests are spread across the keys')
        .choices(DISTRIBUTIONS)
        .default('uniform'),
    )
    .addOption(new Option('-o, --output <format>', 'format of the summary').choices(OUTPUTS).default('table'))
    .action((_flags: Flags, command: Command) => action(parsedOf(command, apiKey)))
}

function parsedOf(command: Command, apiKey: string | undefined): Parsed {
  const flags = command.opts<Flags>()
  const isTemporary = flags.target === undefined
  if (!isTemporary && (flags.chaos === true || flags.clusterSize !== undefined)) {
    command.error('fwit-t: --chaos and --cluster-size cannot be combined with --target')
  }
  return {
    isJson: flags.output === 'json',
    options: {
      target: isTemporary ? null : targetOf(flags, command, apiKey),
      clusterSize: flags.clusterSize ?? CLUSTER_SIZE_DEFAULT,
      entityCount: flags.entities,
      keyCount: flags.keys,
      durationMs: flags.duration ?? DURATION_MS_DEFAULT,
      ratePerSecond: flags.rate,
      mix: flags.mix ?? mixOf(MIX_DEFAULT),
      valueSizeBytes: flags.valueSize ?? VALUE_BYTES_DEFAULT,
      distribution: flags.distribution,
      isChaotic: flags.chaos === true,
    },
  }
}

function targetOf(flags: Flags, command: Command, apiKey: string | undefined): TestedCluster {
  const { target = [], private: privateUrls = [], redis, key: rootKey = apiKey } = flags
  if (privateUrls.length !== target.length) {
    command.error('fwit-t: --target needs --private with the private URL of each node, in the same order')
  }
  if (redis !== undefined && (redis.length !== target.length || !redis.every((url) => REDIS_URL.test(url)))) {
    command.error('fwit-t: --redis needs a URL such as redis://localhost:6379 for each node, in the same order')
  }
  if (rootKey === undefined || rootKey === '') {
    command.error('fwit-t: --target needs --key with the root key. `insic root-key` prints it')
  }
  const endpoints = target.map((publicUrl, at) => {
    const redisUrl = redis?.[at]
    return { publicUrl, privateUrl: privateUrls[at] ?? publicUrl, ...(redisUrl === undefined ? {} : { redisUrl }) }
  })
  return { endpoints, rootKey, skipVerify: flags.skipVerify === true }
}

function countOf(least: number, most: number): (text: string) => number {
  return (text) => {
    const count = Number(text)
    if (Number.isInteger(count) && count >= least && count <= most) return count
    throw new InvalidArgumentError(`It must be a whole number from ${least} to ${most}.`)
  }
}

function durationOf(text: string): number {
  const durationMs = parseTypedDurationMs(text)
  if (durationMs !== undefined && durationMs <= DURATION_MS_MAX) return durationMs
  throw new InvalidArgumentError('Use a duration such as 30s or 5m, up to 500h.')
}

function sizeOf(text: string): number {
  const sizeBytes = parseSizeBytes(text)
  if (sizeBytes !== undefined && sizeBytes >= 1 && sizeBytes <= VALUE_BYTES_MAX_DEFAULT) return sizeBytes
  throw new InvalidArgumentError(`Use a size such as 4KiB, up to ${VALUE_BYTES_MAX_DEFAULT / 2 ** 20} MiB.`)
}

function mixOf(text: string): ReadonlyMap<MeasuredKind, number> {
  const mix = new Map<MeasuredKind, number>()
  for (const part of text.split(',')) {
    const [name = '', weight = ''] = part.split('=')
    const kind = MEASURED_KINDS.find((kind) => kind === name)
    if (kind === undefined) throw new InvalidArgumentError(`${name} is not one of ${MEASURED_KINDS.join(', ')}.`)
    if (!/^\d{1,6}$/.test(weight)) throw new InvalidArgumentError('Use a format such as get=80,set=20.')
    mix.set(kind, Number(weight))
  }
  if ([...mix.values()].every((weight) => weight === 0)) throw new InvalidArgumentError('A weight must be above 0.')
  return mix
}
