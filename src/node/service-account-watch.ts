// Keeps a node's ServiceAccounts in line with their file. It is polled, because Kubernetes swaps a symbolic link above it.
import { hash } from 'node:crypto'
import type { Clock } from '../base/clock.ts'
import { messageOf } from '../base/errors.ts'
import type { Log } from '../base/log.ts'
import { parseServiceAccounts, readServiceAccounts } from '../config/service-accounts.ts'
import { SERVICE_ACCOUNTS_FILE } from '../contract/service-accounts.ts'
import type { ServiceAccounts } from '../services/access/service-accounts.ts'
import { regularWork } from '../services/requests/regular-work.ts'

const POLL_INTERVAL_MS = 1_000

interface WatchDeps {
  readonly clock: Clock
  readonly configPath: string
  readonly log: Log
  /** Called after each look at the file. */
  readonly onRefused: (isRefused: boolean) => void
}

/** Resolves after the first look at the file, with the function that stops the watch. An invalid file changes nothing. */
export async function watchServiceAccounts(
  { clock, configPath, log, onRefused }: WatchDeps,
  accounts: ServiceAccounts,
): Promise<() => Promise<void>> {
  let loadedText: string | null = null
  let wasMissing = false
  let lastFault: string | null = null
  const load = async (): Promise<void> => {
    const text = await readServiceAccounts(configPath)
    // A file can be missing for a moment while it is replaced, even by the kubelet.
    const mayReturn = text === null && !wasMissing
    wasMissing = text === null
    if (mayReturn || text === loadedText) return
    const config = text === null ? null : parseServiceAccounts(text)
    accounts.trust(config)
    accounts.fileSha256 = text === null ? null : hash('sha256', text)
    loadedText = text
    log.info({ count: Object.values(config?.tenants ?? {}).flat().length }, 'loaded the ServiceAccounts')
  }
  const look = async (): Promise<void> => {
    const reason = await load().then(() => null, messageOf)
    if (reason !== null && reason !== lastFault)
      log.error(
        { file: SERVICE_ACCOUNTS_FILE, reason },
        'cannot use the file, so the ServiceAccounts stay as they were',
      )
    lastFault = reason
    onRefused(reason !== null)
  }
  await look()
  const work = regularWork(clock, POLL_INTERVAL_MS, look)
  work.start()
  return () => work.stop()
}
