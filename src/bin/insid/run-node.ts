// Runs a node in this process and returns its exit code.
import path from 'node:path'
import { withoutPasswords } from '../../base/address-passwords.ts'
import { formatAddress } from '../../base/address.ts'
import { must } from '../../base/assert.ts'
import { delay, systemClock } from '../../base/clock.ts'
import { InsiError, messageOf } from '../../base/errors.ts'
import type { AdjustableLog, Log } from '../../base/log.ts'
import type { Config } from '../../config/config.ts'
import { allowGarbage, keepNewObjectsYoung } from '../../config/heap-tuning.ts'
import type { LoadedConfig } from '../../config/load.ts'
import { stderrLines, stdoutLines } from '../../logging/line-output.ts'
import type { RunningNode } from '../../node/node.ts'
import { diskSpaceOf } from '../../storage/disk-space.ts'
import { isNoSpace, isOutOfFiles } from '../../storage/shortage.ts'
import { exit, hangup } from '../hangup.ts'
import { stopRequested } from '../program.ts'
import { logLookups } from '../share-lookups.ts'
import { bannerOf } from './banner.ts'
import type { BannerContext, ListeningNode } from './banner.ts'
import { levelOf, openLogger } from './open-logger.ts'
import { describeStartError } from './start-error.ts'
import type { StartContext } from './start-error.ts'
import { insiVersion } from './version.ts'

/** How long to wait for a previous process to release the data directory. */
const LOCK_WAIT_MS = 5_000
const LOCK_POLL_INTERVAL_MS = 50
const HEAP_CHECK_MS = 1_000
const FATAL_STOP_WAIT_MS = 5_000
/** A node that will restart gets this long to stop and to store its cache, after the time for requests in progress. */
const RESTART_STOP_WAIT_MS = 20_000
/** How often a node that ran out of disk space or file descriptors tries to start again. */
const SHORTAGE_POLL_INTERVAL_MS = 1_000
/** A node that ran out of disk space also tries again after this many polls, because a larger quota does not show as free space. */
const SPACE_POLLS_MAX = 30
/** Delay before a node restarts to repair its data. It doubles each time. repair-record.ts limits how often a node repairs itself. */
const RESTART_PAUSE_MS_MIN = 200
const RESTART_PAUSE_MS_MAX = 60_000

export interface RunNodeOptions {
  readonly loaded: LoadedConfig
  readonly nodeId: string
  readonly configPath: string
  /** The parent process prints the banner and forwards signals. If it ends, so does this process. */
  readonly isSupervised: boolean
  readonly banner: BannerContext
  /** Reloads the configuration to update the log level. */
  readonly reload: () => Promise<LoadedConfig>
}

/** Message from a supervised node to its parent. */
export interface ListeningMessage {
  readonly type: 'listening'
  readonly node: ListeningNode
}

/** Resolves with the exit code when the node has stopped. */
export async function runNode(options: RunNodeOptions): Promise<number> {
  const { loaded, nodeId, configPath, isSupervised } = options
  const { config } = loaded
  const node = must(config.nodes[nodeId], 'the node is configured')
  const dataDirectory = path.join(config.insiHome, nodeId)
  const context: StartContext = { nodeId, node, configPath, dataDirectory }
  const log = await openLogger(config, nodeId)
  const nodeLog = log.child({ node: nodeId })
  logLookups(nodeLog)
  process.on('uncaughtException', (error) => {
    nodeLog.error({ error }, 'uncaught error, the process will exit')
    exit(1)
  })
  if (isSupervised) process.on('disconnect', () => exit(1))
  reloadLevelOnSignal(log, options.reload)
  keepNewObjectsYoung()
  systemClock.every(HEAP_CHECK_MS, allowGarbage, { unref: true })
  let endLinger: (() => void) | undefined
  const request = stopRequested(() => {
    // A supervised node can receive the same signal from its parent and from the terminal.
    if (isSupervised) return
    if (endLinger === undefined) exit(1)
    endLinger()
  })
  const stop = Promise.race([request, hangup()])
  if (!isSupervised) for (const warning of loaded.warnings) nodeLog.warn({}, warning)
  try {
    let damage: Error | null = null
    for (let restartCount = 0; ; restartCount++) {
      const running: RunningNode | string = await Promise.race([start(options, log, damage), stop])
      if (typeof running === 'string') return 0
      if (restartCount === 0) announce({ nodeId, ...running, raftAddress: formatAddress(node.raftAdvertise) }, options)
      const ending: Error | string | null = await Promise.race([stop, running.fatal, running.renewal])
      if (typeof ending === 'string') {
        nodeLog.info({ signal: ending }, 'stopping')
        // Other signals come from a person at a terminal.
        if (ending === 'SIGTERM') {
          const repeated = Promise.withResolvers<void>()
          endLinger = repeated.resolve
          await Promise.race([running.linger(), running.fatal, repeated.promise])
          endLinger = undefined
        }
        await running.stop()
        nodeLog.info({}, 'stopped')
        return 0
      }
      if (ending === null) {
        await running.stop()
        damage = null
        continue
      }
      if (!(await stopFailed(ending, running, config, nodeLog))) return 1
      damage = ending
      const pauseMs = Math.min(RESTART_PAUSE_MS_MAX, RESTART_PAUSE_MS_MIN * 2 ** restartCount)
      if (typeof (await Promise.race([stop, delay(systemClock, pauseMs)])) === 'string') return 0
    }
  } catch (error) {
    nodeLog.debug({ error }, 'the node failed to start')
    stderrLines.write(`insid: ${withoutPasswords(describeStartError(error, context), process.argv)}\n`)
    return 1
  }
}

/** Stops a failed node. Returns whether to restart it in this process, which may fix the problem. */
async function stopFailed(fault: Error, running: RunningNode, { limits }: Config, log: Log): Promise<boolean> {
  const { isCuredByStart } = await import('../../recovery/recovery.ts')
  const isCured = isCuredByStart(fault)
  const what = isCured
    ? 'the node has failed and will restart, which may fix the problem'
    : 'the node has failed and will stop'
  log.error({ error: fault }, what)
  // The cause of the failure may also keep the node from stopping.
  const isStopped = running.stop().then(() => true)
  const waitMs = isCured ? limits.drainTimeoutMs + RESTART_STOP_WAIT_MS : FATAL_STOP_WAIT_MS
  if (await Promise.race([isStopped, delay(systemClock, waitMs).then(() => false)])) return isCured
  log.error({ error: fault }, 'the node did not stop in time, the process will exit')
  return false
}

async function start(options: RunNodeOptions, log: AdjustableLog, damage: Error | null): Promise<RunningNode> {
  const { configPath, loaded, nodeId } = options
  const { config } = loaded
  // Imported here rather than at the top, so that configuration errors are reported without loading the server.
  const { startNode } = await import('../../node/node.ts')
  const deadlineMs = systemClock.monotonicMs() + LOCK_WAIT_MS
  const freeBytes = async () => (await diskSpaceOf(path.join(config.insiHome, nodeId)))?.freeBytes ?? 0
  let freeBefore = -1
  for (;;) {
    try {
      return await startNode(config, nodeId, {
        configPath,
        log: log.child({ node: nodeId }),
        logLevel: log,
        version: insiVersion(),
        damage,
      })
    } catch (error) {
      // On the first start, running out of file descriptors is an error, because the limit may be too low. Later, the node waits and retries.
      const isShortage = isNoSpace(error) || (damage !== null && isOutOfFiles(error))
      const isLocked = error instanceof InsiError && error.code === 'DATA_DIRECTORY_LOCKED'
      if (!isShortage && !(isLocked && systemClock.monotonicMs() < deadlineMs)) throw error
      if (isShortage) {
        const event = isNoSpace(error) ? 'there is free disk space' : 'the node can open files again'
        log.warn({ node: nodeId, reason: messageOf(error) }, `waiting until ${event}`)
      }
      await delay(systemClock, isShortage ? SHORTAGE_POLL_INTERVAL_MS : LOCK_POLL_INTERVAL_MS)
      if (!isNoSpace(error)) continue
      // Opening the data takes a while, so do that only if there is more space than last time.
      for (let polls = 0; polls < SPACE_POLLS_MAX && (await freeBytes()) <= freeBefore; polls++) {
        await delay(systemClock, SHORTAGE_POLL_INTERVAL_MS)
      }
      freeBefore = await freeBytes()
    }
  }
}

function announce(node: ListeningNode, options: RunNodeOptions): void {
  const { nodeId, publicUrl, privateUrl, opsUrl, raftAddress, redisAddress } = node
  const listening: ListeningNode = { nodeId, publicUrl, privateUrl, opsUrl, raftAddress, redisAddress }
  if (!options.isSupervised) stdoutLines.write(bannerOf([listening], options.banner))
  else process.send?.({ type: 'listening', node: listening } satisfies ListeningMessage)
}

function reloadLevelOnSignal(log: AdjustableLog, reload: () => Promise<LoadedConfig>): void {
  process.on('SIGUSR2', () => {
    reload().then(
      ({ config }) => {
        log.setLevel(levelOf(config))
        log.info({ to: log.level }, 'reloaded the log level')
      },
      (error: unknown) => log.warn({ reason: messageOf(error) }, 'could not reload the log level'),
    )
  })
}
