// A node follows service-accounts.json, also while the file is replaced or damaged.
import { hash } from 'node:crypto'
import { chown, mkdtemp, rm, symlink, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import path from 'node:path'
import { silentLog } from '../../../src/base/log.ts'
import { SERVICE_ACCOUNTS_FILE } from '../../../src/contract/service-accounts.ts'
import { watchServiceAccounts } from '../../../src/node/service-account-watch.ts'
import { ServiceAccounts } from '../../../src/services/access/service-accounts.ts'
import type { Account } from '../../../src/services/requests/caller.ts'
import { eventually } from '../../support/eventually.ts'
import { testIssuer } from '../../support/service-accounts.ts'
import { VirtualClock } from '../../support/virtual-clock.ts'

let [directory, configPath, filePath, text] = ['', '', '', '']
let clock: VirtualClock
let errors: unknown[]
let reports: boolean[]
let account: Account
let accounts: ServiceAccounts
let stop: () => Promise<void>

beforeEach(async () => {
  const issuer = await testIssuer()
  accounts = new ServiceAccounts()
  directory = await mkdtemp(path.join(tmpdir(), 'insi-accounts-'))
  configPath = path.join(directory, 'cluster.yaml')
  filePath = path.join(directory, SERVICE_ACCOUNTS_FILE)
  text = JSON.stringify(issuer.section({ shop: [{ namespace: 'shop', name: 'api' }] }))
  await Promise.all([writeFile(configPath, ''), writeFile(filePath, text)])
  clock = new VirtualClock()
  errors = []
  reports = []
  const log = { ...silentLog, error: ({ reason }: { reason?: unknown }) => void errors.push(reason) }
  const onRefused = (isRefused: boolean): void => void reports.push(isRefused)
  stop = await watchServiceAccounts({ clock, configPath, log, onRefused }, accounts)
  ;({ account } = await accounts.verify(await issuer.token('shop', 'api'), Date.now()))
})
afterEach(async () => {
  await stop()
  await rm(directory, { recursive: true })
})

/** Resolves with whether the file was refused. */
async function look(): Promise<boolean> {
  reports = []
  clock.advance(1_000)
  await eventually('the file has been read', () => reports.length > 0 || undefined)
  return reports.includes(true)
}

test('a file that is only missing while it is replaced ends no account', async () => {
  for (let round = 0; round < 2; round += 1) {
    await rm(filePath)
    await look()
    await writeFile(filePath, text)
    await look()
  }
  expect(account.hasEnded).toBe(false)
  await rm(filePath)
  expect([await look(), await look(), account.hasEnded]).toEqual([false, false, true])
  expect(accounts.fileSha256).toBeNull()
})

test('a half-written file ends no account, and is reported until it is complete', async () => {
  await writeFile(filePath, text.slice(0, 50))
  expect([await look(), await look()]).toEqual([true, true])
  expect(accounts.fileSha256).toBe(hash('sha256', text))
  await writeFile(filePath, text)
  expect([await look(), account.hasEnded, errors]).toEqual([false, false, ['it is not valid JSON']])
})

test('a file of another user is refused', async () => {
  await writeFile(filePath, JSON.stringify({ ...JSON.parse(text), tenants: {} }))
  // Only root can give a file away. For any other user, the configuration becomes one of root's.
  if (process.getuid?.() === 0) await chown(filePath, 1000, 1000)
  else await rm(configPath).then(() => symlink('/', configPath))
  expect([await look(), account.hasEnded, errors]).toEqual([true, false, [expect.stringContaining('must belong to')]])
})
