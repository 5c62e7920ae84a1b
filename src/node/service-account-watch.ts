// Keeps a node's ServiceAccounts in line with their file. It is polled, because Kubernetes swaps a symbolic link above it.
import type { Clock } from '../base/clock.ts'
import { messageOf } from '../base/errors.ts'
import type { Log } from '../base/log.ts'
import { parseServiceAccounts, readServiceAccounts } from '../config/service-accounts.ts'
import { SERVICE_ACCOUNTS_FILE } from '../contract/service-accounts.ts'
import type { ServiceAccounts } from '../services/authorization/service-accounts.ts'
import { regularWork } from '../services/core/regular-work.ts'

const POLL_INTERVAL_MS = 1_000

/** Resolves after the first look at the file, with the function that stops the watch. An invalid file changes nothing. */
export async function watchServiceAccounts(
  { clock, configPath, log }: { readonly clock: Clock; readonly configPath: string; readonly log: Log },
  accounts: ServiceAccounts,
): Promise<() => Promise<void>> {
  let lastText: string | null = null
  let lastFault = ''
  const look = async (): Promise<void> => {
    try {
      const text = await readServiceAccounts(configPath)
      if (text === lastText) return
      lastText = text
      lastFault = ''
      const config = text === null ? null : parseServiceAccounts(text)
      accounts.trust(config)
      log.info({ count: Object.values(config?.tenants ?? {}).flat().length }, 'loaded the ServiceAccounts')
    } catch (error) {
      const reason = messageOf(error)
      if (reason !== lastFault)
        log.error(
          { file: SERVICE_ACCOUNTS_FILE, reason },
          'cannot use the file, so the ServiceAccounts stay as they were',
        )
      lastFault = reason
    }
  }
  await look()
  const work = regularWork(clock, POLL_INTERVAL_MS, look)
  work.start()
  return () => work.stop()
}
