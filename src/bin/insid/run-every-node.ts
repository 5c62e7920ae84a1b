// Runs all nodes in the configuration, each in its own child process. The parent relays output and signals and waits for the children. If a
// node exits on its own, this is logged, and the others keep running.
import { spawn } from 'node:child_process'
import type { ChildProcess } from 'node:child_process'
import type { Readable } from 'node:stream'
import { delay, systemClock } from '../../base/clock.ts'
import { messageOf } from '../../base/errors.ts'
import type { Log } from '../../base/log.ts'
import { mayColor, processEnvironment } from '../../config/environment.ts'
import type { LoadedConfig } from '../../config/load.ts'
import { OUTPUT_RETRY_MS, stderrLines, stdoutLines } from '../../logging/line-output.ts'
import type { LineOutput } from '../../logging/line-output.ts'
import { bannerOf } from './banner.ts'
import type { BannerContext, ListeningNode } from './banner.ts'
import { formatOf, openLogger } from './open-logger.ts'
import type { ListeningMessage } from './run-node.ts'
import { hangup } from '../hangup.ts'
import { stopRequested } from '../program.ts'

export interface RunEveryNodeOptions {
  readonly loaded: LoadedConfig
  /** The command that runs `nodeId` in a separate process. Must not contain secrets, because all users can see process arguments. */
  readonly commandOf: (nodeId: string, format: string) => readonly [program: string, ...words: string[]]
  readonly insidCommand: string
  readonly banner: BannerContext
}

interface Child {
  readonly nodeId: string
  readonly process: ChildProcess
  /** Resolves when the process has ended and its output has been forwarded. True if it ended normally. */
  readonly ended: Promise<boolean>
}

const PREFIX_COLORS: readonly number[] = [36, 33, 35, 32, 34, 31]

/** Resolves with the exit code when all children have ended. It is 0 if they were stopped by a signal and ended without errors. */
export async function runEveryNode(options: RunEveryNodeOptions): Promise<number> {
  const { config, warnings } = options.loaded
  const log = await openLogger(config)
  for (const warning of warnings) log.warn({}, warning)
  const state = { isStopping: false, isForced: false, runningCount: 0 }
  const children = Object.keys(config.nodes).map((nodeId, at) => startChild(nodeId, at, options, log, state))
  announceWhenAllListen(children, options.banner)
  const signalChildren = (signal: NodeJS.Signals): void => {
    for (const child of children) child.process.kill(signal)
  }
  process.on('SIGUSR2', () => signalChildren('SIGUSR2'))
  const request = stopRequested(() => {
    state.isForced = true
    signalChildren('SIGKILL')
  })
  void Promise.race([request, hangup()]).then(() => {
    state.isStopping = true
    signalChildren('SIGTERM')
  })
  const endings = await Promise.all(children.map((child) => child.ended))
  return state.isStopping && !state.isForced && endings.every(Boolean) ? 0 : 1
}

function announceWhenAllListen(children: readonly Child[], banner: BannerContext): void {
  const listening = new Map<string, ListeningNode>()
  for (const child of children) {
    child.process.on('message', (message: ListeningMessage) => {
      listening.set(child.nodeId, message.node)
      if (listening.size !== children.length) return
      const nodes = children.flatMap(({ nodeId }) => listening.get(nodeId) ?? [])
      stdoutLines.write(bannerOf(nodes, banner))
    })
  }
}

function startChild(
  nodeId: string,
  at: number,
  options: RunEveryNodeOptions,
  log: Log,
  state: { readonly isStopping: boolean; runningCount: number },
): Child {
  const format = formatOf(options.loaded.config)
  const [program, ...words] = options.commandOf(nodeId, format)
  // A separate process group. Ctrl-C then only reaches the parent, which stops each child once.
  const child = spawn(program, words, { stdio: ['ignore', 'pipe', 'pipe', 'ipc'], detached: true })
  state.runningCount++
  const prefix = format === 'json' ? '' : prefixOf(nodeId, at)
  const isRunning = (): boolean => child.exitCode === null && child.signalCode === null
  const output = Promise.all([
    child.stdout === null ? undefined : relayLines(child.stdout, stdoutLines, prefix, isRunning),
    child.stderr === null ? undefined : relayLines(child.stderr, stderrLines, prefix, isRunning),
  ])
  const ended = new Promise<boolean>((resolve) => {
    child.on('error', (error) => {
      log.error({ node: nodeId, reason: messageOf(error) }, 'failed to run a node')
      resolve(false)
    })
    child.on('exit', (code, signal) => {
      state.runningCount--
      if (!state.isStopping) {
        const running = state.runningCount
        const how = signal === null ? { code } : { signal }
        const message = running === 0 ? 'the last node has exited' : 'a node has exited, but the others keep running'
        log.error({ node: nodeId, ...how, running, restart: `${options.insidCommand} --as ${nodeId}` }, message)
      }
      const end = (): void => resolve(code === 0)
      output.then(end, end)
    })
  })
  return { nodeId, process: child, ended }
}

function prefixOf(nodeId: string, at: number): string {
  const color = PREFIX_COLORS[at % PREFIX_COLORS.length] ?? 0
  return mayColor(processEnvironment(), process.stderr) ? `\u001B[${color}m${nodeId}\u001B[0m | ` : `${nodeId} | `
}

/**
 * Forwards the output of a child process line by line, so that lines of different processes are not mixed up. Resolves at the end of `source`.
 * While the child runs, this waits for `target`, so that the child drops and counts its own lines.
 */
export async function relayLines(
  source: Readable,
  target: Pick<LineOutput, 'isBehind' | 'write'>,
  prefix: string,
  isRunning: () => boolean,
): Promise<void> {
  let rest = ''
  for await (const text of source.setEncoding('utf8') as AsyncIterable<string>) {
    const lines = (rest + text).split('\n')
    rest = lines.pop() ?? ''
    for (const line of lines) target.write(`${prefix}${line}\n`)
    while (target.isBehind && isRunning()) await delay(systemClock, OUTPUT_RETRY_MS)
  }
  if (rest !== '') target.write(`${prefix}${rest}\n`)
}
