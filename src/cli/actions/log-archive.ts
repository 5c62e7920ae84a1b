// cluster archive, and the steps of a restore that use the archived log.
import { execFile } from 'node:child_process'
import { realpathSync } from 'node:fs'
import { mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import path from 'node:path'
import { isSea } from 'node:sea'
import { shortClusterId } from '../../archive/archive.ts'
import { openSource } from '../../archive/location.ts'
import { LogArchiver } from '../../archive/log-archiver.ts'
import { LAG_MS_MAX, LOG_FOLDER, listLog, periodsOf } from '../../archive/log-catalog.ts'
import { systemClock } from '../../base/clock.ts'
import { shellQuoted } from '../../base/shell-quoted.ts'
import { Cluster } from '../../client/cluster.ts'
import { ClientError } from '../../client/errors.ts'
import { Insight } from '../../client/insight.ts'
import { CLUSTER } from '../../contract/cluster-routes.ts'
import { textFlag } from '../arguments.ts'
import { CommandFailure, argument } from '../command.ts'
import type { CommandContext } from '../command.ts'
import { errorText } from '../error-text.ts'
import { NOT_RESTORED, archiveAt, confirmRestore, estimateBytes, restoreFrom, restoreFromBackup } from './backup.ts'

const ERROR_INTERVAL_MS = 10_000
/** Then another node is asked. */
const PAGE_TIMEOUT_MS = 3_000

export async function archiveLog(context: CommandContext): Promise<void> {
  const archive = await archiveAt(argument(context, 0), 'nothing was archived')
  const http = context.http()
  const failure = new AbortController()
  const stopping = AbortSignal.any([context.interruption(), failure.signal])
  let quietUntilMs = 0
  await new LogArchiver({
    archive,
    clock: systemClock,
    signal: stopping,
    source: {
      // A signal that lives as long as the process would keep memory for every request.
      page: (after, archivedMs) => http.open(CLUSTER.log, { after, archivedMs }, { timeoutMs: PAGE_TIMEOUT_MS }),
      file: ({ contentId, sizeBytes }) => http.open(CLUSTER.logFile, { contentId, sizeBytes }),
      base: (signal) => http.open(CLUSTER.logBase, {}, { signal }),
      estimateBytes: () => estimateBytes(context),
    },
    tell: (level, message, fields) => context.output.log(level, message, fields),
    onError(error) {
      // A new process reads the instance secret again.
      if (error instanceof ClientError && error.code === 'AUTHENTICATION_FAILED') failure.abort(error)
      else if (systemClock.monotonicMs() >= quietUntilMs) {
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
  const folder = (await archiveAt(place, NOT_RESTORED)).folder(LOG_FOLDER)
  await confirmRestore(context, async () => 'its earlier data. What was written since then remains only in the archive')
  const live = shortClusterId((await new Cluster(context.http()).status()).clusterId ?? '')
  const directory = await mkdtemp(path.join(tmpdir(), 'insi-restore-'))
  try {
    const file = path.join(directory, 'replayed.insi')
    const cluster = `--cluster=${textFlag(context, 'cluster') ?? live}`
    await runInsid(['replay', ...point, cluster, '--', place, file], context.interruption())
    const isInPlace = textFlag(context, 'as') === undefined
    if (
      isInPlace &&
      systemClock.nowMs() - (periodsOf(await listLog(folder), live).at(-1)?.end.timeMs ?? 0) > LAG_MS_MAX
    ) {
      throw new CommandFailure([
        `Error: ${NOT_RESTORED}: the archive is behind, so the data that would be replaced could not be brought back.`,
        'Run insic cluster archive, or add --as NEW-NAME.',
      ])
    }
    const name = await restoreFrom(context, await openSource(file, null))
    if (isInPlace) await showWayBack(context, name, place)
  } finally {
    await rm(directory, { recursive: true, force: true })
  }
}

async function showWayBack(context: CommandContext, entity: string, place: string): Promise<void> {
  // The restore has succeeded, whatever happens here.
  const page = await new Insight(context.http()).audit({ entity, action: 'entity.restore', limit: 1 }).catch(() => null)
  const words = [
    textFlag(context, 'into') ?? argument(context, 0),
    place,
    '--before',
    String(page?.records[0]?.id ?? 'ID'),
    '--as',
    `${entity}-replaced`,
  ]
  const text =
    'Later writes were replaced, and counters such as job IDs will repeat. To get those writes as a new entity:'
  context.output.complain({ text, color: 'yellow' })
  context.output.complain(
    `  insic --root entity restore ${words.map((word) => (/^[\w/:.-]+$/.test(word) ? word : shellQuoted(word))).join(' ')}`,
  )
}

/** Only insid can apply log entries. It is installed next to insic. */
function runInsid(words: readonly string[], signal: AbortSignal): Promise<void> {
  const own = isSea() ? null : path.parse(realpathSync(process.argv[1] ?? ''))
  const program = own === null ? 'insid' : path.join(own.dir, `insid${own.ext}`)
  return new Promise((resolve, reject) => {
    execFile(process.execPath, [program, ...words], { signal }, (error, _, said) => {
      if (error === null) return resolve()
      const reason = /^(?:insid|error): (.*)/m.exec(said)?.[1] ?? error.message
      reject(new CommandFailure([`Error: ${NOT_RESTORED}: ${reason}`]))
    })
  })
}
