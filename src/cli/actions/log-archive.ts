// cluster archive, and the steps of a restore that use the archived log.
import { execFile } from 'node:child_process'
import { realpathSync } from 'node:fs'
import { mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import path from 'node:path'
import { isSea } from 'node:sea'
import { shortClusterId } from '../../archive/archive.ts'
import type { Archive } from '../../archive/archive.ts'
import { wallTimeOf } from '../../archive/catalog/excess-marks.ts'
import { readExcesses } from '../../archive/catalog/history.ts'
import { LAG_MS_MAX, LOG_FOLDER, followLog, periodsOf } from '../../archive/catalog/log-catalog.ts'
import type { LogObject } from '../../archive/catalog/log-catalog.ts'
import { ciphers, keyWarning } from '../../archive/formats/encryption.ts'
import { isQuiet, readPages } from '../../archive/formats/log-page.ts'
import { openSource } from '../../archive/location.ts'
import { Refused } from '../../archive/writing/location-writer.ts'
import { LogArchiver } from '../../archive/writing/log-archiver.ts'
import { must } from '../../base/assert.ts'
import { delay, systemClock } from '../../base/clock.ts'
import { shellQuoted } from '../../base/shell-quoted.ts'
import { Cluster } from '../../client/cluster.ts'
import { ClientError } from '../../client/errors.ts'
import { Insight } from '../../client/insight.ts'
import type { HttpClient } from '../../client/transport/http.ts'
import { CLUSTER } from '../../contract/cluster-routes.ts'
import { LOG_WAIT_MS_MAX } from '../../contract/limits.ts'
import { textFlag } from '../arguments.ts'
import { singleLine } from '../columns.ts'
import { CommandFailure, argument } from '../command.ts'
import type { CommandContext } from '../command.ts'
import { errorText } from '../error-text.ts'
import {
  NOT_RESTORED,
  writerOf,
  archiveAt,
  confirmRestore,
  estimateBytes,
  restoreFrom,
  restoreFromBackup,
} from './backup.ts'

const ERROR_INTERVAL_MS = 10_000
/** Then another node is asked. */
const PAGE_TIMEOUT_MS = 3_000
/** How long a restore waits for the archiver. */
const WAIT_MS_MAX = 20_000
const POLL_MS = 250

/** What is known of the archived log so far. */
interface Listing {
  readonly archive: Archive
  objects: readonly LogObject[]
}

export async function archiveLog(context: CommandContext): Promise<void> {
  const archive = await archiveAt(argument(context, 0), 'nothing was archived')
  await ciphers().catch((error: Error) => Promise.reject(new CommandFailure([`Error: ${error.message}`])))
  const warning = await keyWarning()
  if (warning !== null) context.output.log('WARN', 'Check the backup keys', { reason: warning })
  const http = context.http()
  const nodes = new Map<string, HttpClient>()
  const failure = new AbortController()
  const stopping = AbortSignal.any([context.interruption(), failure.signal])
  let quietUntilMs = 0
  await new LogArchiver({
    ...writerOf(context),
    lingerMs: Number(context.environment['INSI_ARCHIVE_LINGER_MS']) || 0,
    archive,
    signal: stopping,
    source: {
      async page(position, nodeId, wait) {
        const fields = { ...position, wait: wait && true }
        const options = wait
          ? { timeoutMs: PAGE_TIMEOUT_MS + LOG_WAIT_MS_MAX, signal: wait }
          : { timeoutMs: PAGE_TIMEOUT_MS }
        if (nodeId === undefined) return http.open(CLUSTER.log, fields, options)
        const node = nodes.get(nodeId) ?? (await context.nodeClient(nodeId))
        nodes.set(nodeId, node)
        return node.open(CLUSTER.log, { ...fields, local: true }, options)
      },
      nodeIds: async () => (await new Cluster(http).status()).members.map(({ nodeId }) => nodeId),
      file: ({ contentId, sizeBytes }) => http.open(CLUSTER.logFile, { contentId, sizeBytes }),
      base: (signal) => http.open(CLUSTER.logBase, {}, { signal }),
      estimateBytes: () => estimateBytes(context),
    },
    tell: (level, message, fields) => context.output.log(level, message, fields),
    onError(error) {
      // A new process reads the instance secret again.
      if (error instanceof ClientError && error.code === 'AUTHENTICATION_FAILED') failure.abort(error)
      else if (systemClock.monotonicMs() >= quietUntilMs || (error instanceof Refused && error.isLasting)) {
        quietUntilMs = systemClock.monotonicMs() + ERROR_INTERVAL_MS
        context.output.log('ERROR', 'Could not archive the log, will retry', { error: errorText(error) })
      }
    },
  }).run()
  failure.signal.throwIfAborted()
}

export async function restoreEntity(context: CommandContext): Promise<void> {
  const point = ['at', 'before'].flatMap((name) =>
    context.flags[name] === undefined ? [] : `--${name}=${textFlag(context, name)}`,
  )
  if (point.length === 0) return restoreFromBackup(context)
  const place = argument(context, 1)
  const log: Listing = { archive: await archiveAt(place, NOT_RESTORED), objects: [] }
  await confirmRestore(context, 'its earlier data. What was written since then remains only in the archive')
  const live = shortClusterId((await new Cluster(context.http()).status()).clusterId ?? '')
  const directory = await mkdtemp(path.join(tmpdir(), 'insi-restore-'))
  try {
    const file = path.join(directory, 'replayed.insi')
    const replay = (cluster: string, words: readonly string[]) =>
      runInsid(['replay', ...words, `--cluster=${cluster}`, '--', place, file], context)
    const isInPlace = textFlag(context, 'as') === undefined
    if (isInPlace) {
      // Only a replay shows that no object is damaged.
      const now = new Date(await requireArchived(context, log)).toISOString()
      const { failure, warning } = await replay(live, [`--at=${now}`])
      const problem = failure ?? warning
      if (problem !== undefined)
        throw noWayBack(problem, 'Run insic cluster backup with this location, and try again in a few minutes')
      await rm(file)
    }
    const { failure, warning } = await replay(textFlag(context, 'cluster') ?? live, point)
    if (failure !== undefined) throw new CommandFailure([`Error: ${NOT_RESTORED}: ${failure}`])
    if (warning !== undefined) context.output.complain({ text: `Warning: ${warning}.`, color: 'yellow' })
    const safeMs = isInPlace ? await requireArchived(context, log) : null
    const name = await restoreFrom(context, await openSource(file, null))
    if (safeMs === null) return
    // The restore has succeeded, whatever happens here.
    await showWayBack(context, name, place)
    await requireArchived(context, log, safeMs).catch(() => {
      const text = `Warning: the archive has not kept up with the restore. Check the archiver now, or replaced writes after ${new Date(safeMs).toISOString()} may be lost.`
      context.output.complain({ text, color: 'yellow' })
    })
  } finally {
    await rm(directory, { recursive: true, force: true })
  }
}

const noWayBack = (problem: string, advice: string): CommandFailure =>
  new CommandFailure([
    `Error: ${NOT_RESTORED}, because the data that would be replaced could not be brought back: ${problem}.`,
    `${advice}. Or add --as NEW-NAME.`,
  ])

/** Waits until the archive has reached the present, without a gap since `sinceMs`. Returns the time at which it ends. */
async function requireArchived(context: CommandContext, log: Listing, sinceMs = Infinity): Promise<number> {
  const now = must((await readPages(await context.http().open(CLUSTER.log, {})))[0], 'there is a page')
  const cluster = shortClusterId(now.clusterId)
  const signal = context.interruption()
  for (let endMs: number | undefined; ;) {
    log.objects = await followLog(log.archive.folder(LOG_FOLDER), cluster, log.objects)
    const excesses = await readExcesses(log.archive, cluster)
    // The first listing can take long.
    endMs ??= systemClock.monotonicMs() + WAIT_MS_MAX
    const end = periodsOf(log.objects, cluster).findLast(({ bases }) => wallTimeOf(excesses, bases[0]) <= sinceMs)?.end
    const isStopped = now.timeMs - (end?.timeMs ?? 0) > LAG_MS_MAX
    if (end !== undefined && !isStopped && (await hasAllChanges(context, end.through, now.through)))
      return wallTimeOf(excesses, end)
    if (isStopped || systemClock.monotonicMs() > endMs)
      throw noWayBack(
        'the archive lacks the latest writes',
        'Make sure that insic cluster archive is running with this location',
      )
    await delay(systemClock, POLL_MS, signal)
  }
}

/** The archiver is in no hurry to store entries that change nothing. */
async function hasAllChanges(context: CommandContext, archived: number, wanted: number): Promise<boolean> {
  if (archived >= wanted) return true
  const [rest] = await readPages(await context.http().open(CLUSTER.log, { after: archived, local: true }))
  return rest?.after === archived && rest.through >= wanted && isQuiet(rest)
}

async function showWayBack(context: CommandContext, tenant: string, place: string): Promise<void> {
  const page = await new Insight(context.http())
    .audit({ entity: tenant, action: 'entity.restore', limit: 1 })
    .catch(() => null)
  const words = [
    textFlag(context, 'into') ?? argument(context, 0),
    place,
    '--before',
    String(page?.records[0]?.id ?? 'ID'),
    '--as',
    `${tenant}-replaced`,
  ]
  const text =
    'Later writes were replaced, and counters such as job IDs will repeat. To get those writes as a new tenant:'
  context.output.complain({ text, color: 'yellow' })
  context.output.complain(
    `  insic --root tenant restore ${words.map((word) => (/^[\w/:.-]+$/.test(word) ? word : shellQuoted(word))).join(' ')}`,
  )
}

/** Only insid can apply log entries. It is installed next to insic. */
function runInsid(words: readonly string[], context: CommandContext): Promise<{ failure?: string; warning?: string }> {
  const own = isSea() ? null : path.parse(realpathSync(process.argv[1] ?? ''))
  const program = own === null ? 'insid' : path.join(own.dir, `insid${own.ext}`)
  return new Promise((resolve) => {
    const { stderr } = execFile(
      process.execPath,
      [program, ...words],
      { signal: context.interruption() },
      (error, printed, said) => {
        if (error !== null) return resolve({ failure: /^(?:insid|error): (.*)/m.exec(said)?.[1] ?? error.message })
        const warning = /^Warning: (.*)\./ms.exec(printed)?.[1]
        resolve(warning === undefined ? {} : { warning: singleLine(warning) })
      },
    )
    stderr?.on('data', (text: string) =>
      text.match(/^Progress: .*/gm)?.forEach((line) => context.output.complain(line)),
    )
  })
}
