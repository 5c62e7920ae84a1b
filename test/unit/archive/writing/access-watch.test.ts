// What a node reports about its own access to the backup location, while the archiver works.
import { generateIdentity } from 'age-encryption'
import { mkdtemp, readdir, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import path from 'node:path'
import { pipeline } from 'node:stream/promises'
import { Readable } from 'node:stream'
import { ArchiveError } from '../../../../src/archive/archive.ts'
import type { Archive } from '../../../../src/archive/archive.ts'
import { DirectoryArchive } from '../../../../src/archive/directory-archive.ts'
import { encrypted } from '../../../../src/archive/formats/encryption.ts'
import { watchAccess } from '../../../../src/archive/writing/access-watch.ts'
import type { AccessDeps } from '../../../../src/archive/writing/access-watch.ts'
import { ProtectionService } from '../../../../src/services/backup/protection.ts'
import type { ProtectionDeps } from '../../../../src/services/backup/protection.ts'
import { RecordingLog } from '../../../support/memory/recording-log.ts'
import { VirtualClock } from '../../../support/virtual-clock.ts'

const CLUSTER = '0ea36cf1'
const BACKUP = `insi-${CLUSTER}-20261123T091500Z.insi`
const BASE = `${CLUSTER}-5-5-${Date.parse('2026-11-24')}.base`
const ANSWER_MS = 60_000
let directory: string
/** The error code of an operation, such as `read NAME`. */
let faults: Record<string, string>

function archiveAt(place: string): Archive {
  const real = new DirectoryArchive(place)
  const pass = async (operation: string): Promise<void> => {
    const code = faults[operation]
    if (code !== undefined) throw new ArchiveError(code, { cause: { code } })
  }
  return Object.assign(new DirectoryArchive(place), {
    list: () => pass('list').then(() => real.list()),
    read: (name) => pass(`read ${name}`).then(() => real.read(name)),
    write: (name, fill) => pass('write').then(() => real.write(name, fill)),
    folder: (name) => archiveAt(path.join(place, name)),
  } satisfies Partial<Archive>)
}

const store = (folder: string, name: string) =>
  new DirectoryArchive(path.join(directory, folder)).write(name, (file) =>
    pipeline(Readable.from([Buffer.alloc(200_000)]), encrypted, file),
  )

beforeEach(async () => {
  faults = {}
  directory = await mkdtemp(path.join(tmpdir(), 'insi-access-'))
  const record = { version: 1, cluster: CLUSTER, owner: null, parent: null, askedMs: null, replaced: {} }
  await archiveAt(directory).folder('history').create(`${CLUSTER}.json`, JSON.stringify(record))
  await Promise.all([store('', BACKUP), store('log', BASE)])
})
afterEach(async () => {
  delete process.env['INSI_BACKUP_KEY']
  await rm(directory, { recursive: true })
})

function nodeWith(changes: Partial<AccessDeps> = {}) {
  const clock = new VirtualClock()
  const log = new RecordingLog()
  const protection = new ProtectionService({
    clock,
    log,
    backup: { archiveLog: true },
    logFeed: { archivedMs: 9, archiver: { problem: null, atMs: Infinity } },
    replicator: { wallTimeMs: 9, status: () => ({ nodeId: 'node0' }) },
  } as unknown as ProtectionDeps)
  let paused = Promise.withResolvers<number>()
  const after = clock.after.bind(clock)
  clock.after = (delayMs, callback) => {
    if (delayMs !== ANSWER_MS) paused.resolve(delayMs)
    return after(delayMs, callback)
  }
  const deps: AccessDeps = {
    clock,
    open: async () => archiveAt(directory),
    nodeId: 'node0',
    cluster: CLUSTER,
    data: 'decrypt',
    mustWrite: true,
    expectsLog: () => true,
    report: (fault) => protection.noteAccess(fault, deps.data !== 'nothing'),
    reportEncryption: (isEncrypted) => (protection.isEncrypted = isEncrypted),
    ...changes,
  }
  const said = () => [protection.current?.problem, ...protection.problems().map(({ text }) => text)]
  let watching: Promise<never> | undefined
  /** Lets the node check once. */
  const check = async () => {
    paused = Promise.withResolvers()
    if (watching === undefined) watching = watchAccess(deps, new AbortController().signal)
    else clock.step()
    await paused.promise
    return said()
  }
  return { check, clock, log, protection, said }
}

test.each([
  ['decrypt', 'list', ['node0 cannot read the backup location: EACCES']],
  ['decrypt', `read ${BACKUP}`, ['node0 cannot read the backup location: EACCES']],
  ['open', `read ${BASE}`, ['node0 cannot read the backup location: EACCES']],
  ['decrypt', 'write', [null, 'it cannot write to the backup location: EACCES']],
  ['nothing', 'list', [null, 'it cannot read the backup location: EACCES']],
] as const)('a node that must %s reports a denied "%s" until it is allowed', async (data, operation, expected) => {
  faults = { [operation]: 'EACCES' }
  const { check, log } = nodeWith({ data })
  expect([await check(), await check()]).toEqual([expected, expected])
  faults = {}
  expect(await check()).toEqual([null])
  expect(log.lines.map(({ level }) => level)).toEqual(['warn', 'info'])
  expect(await readdir(path.join(directory, 'history'))).toHaveLength(1)
})

test('an error that may pass counts the second time', async () => {
  faults = { list: 'ECONNRESET' }
  const { check } = nodeWith()
  expect([await check(), await check()]).toEqual([[null], [expect.stringContaining('ECONNRESET')]])
})

test.each(['missing', 'history'])('only the node that restores needs the log in the directory "%s"', async (name) => {
  const open = async () => archiveAt(path.join(directory, name))
  const before = await readdir(directory, { recursive: true })
  const nodes = [nodeWith({ open }), nodeWith({ open, data: 'nothing' })]
  const said = await Promise.all(nodes.map(({ check }) => check().then(check)))
  expect(said).toEqual([[expect.stringContaining('node0 cannot find')], [null]])
  expect(await readdir(directory, { recursive: true })).toEqual(before)
})

test('a segment that was just replaced is no fault, and neither is a permission that the node does not need', async () => {
  faults = { [`read ${BASE}`]: 'ENOENT', write: 'EROFS' }
  const { check } = nodeWith({ mustWrite: false })
  expect(await check().then(check)).toEqual([null])
})

test('a node that restores by itself needs the key of the newest data', async () => {
  process.env['INSI_BACKUP_KEY'] = await generateIdentity()
  await store('', BACKUP)
  process.env['INSI_BACKUP_KEY'] = await generateIdentity()
  await store('log', BASE)
  const { check } = nodeWith()
  expect(await check().then(check)).toEqual([null])
  process.env['INSI_BACKUP_KEY'] = await generateIdentity()
  expect(await check()).toEqual([expect.stringContaining('another key')])
  delete process.env['INSI_BACKUP_KEY']
  expect(await check()).toEqual([expect.stringContaining('The backup is encrypted')])
  expect(await nodeWith({ data: 'open' }).check()).toEqual([null])
})

test.each(['open', 'decrypt'] as const)(
  'a node that must %s the data judges the encryption by the files',
  async (data) => {
    const { check, protection } = nodeWith({ data })
    const found = () => check().then(() => protection.current?.encrypted)
    process.env['INSI_BACKUP_KEY'] = await generateIdentity()
    expect(await found()).toBe(false)
    await store('log', BASE)
    expect(await found()).toBe(false)
    await store('', BACKUP)
    expect(await found()).toBe(true)
  },
)

test('a location without data is checked every 30 seconds', async () => {
  await Promise.all([BACKUP, 'log'].map((name) => rm(path.join(directory, name), { recursive: true })))
  const { check, clock, protection } = nodeWith({ expectsLog: () => false })
  for (let count = 0; count < 9; count++) await check()
  const fromMs = clock.monotonicMs()
  await check()
  expect([protection.current?.encrypted, clock.monotonicMs() - fromMs]).toEqual([undefined, 30_000])
})

test('a share that hangs is reported, and gets no further requests', async () => {
  const share = Promise.withResolvers<Archive>()
  const { check, clock, said } = nodeWith({ open: () => share.promise })
  const checked = check()
  clock.advance(ANSWER_MS)
  await new Promise(setImmediate)
  expect([said(), clock.step()]).toEqual([[expect.stringContaining('has not answered')], false])
  share.resolve(archiveAt(directory))
  expect(await checked).toEqual([null])
})

test('a location that works is soon checked only every ten minutes', async () => {
  const { check, clock } = nodeWith()
  for (let count = 0; count < 9; count++) await check()
  const fromMs = clock.monotonicMs()
  await check()
  expect(clock.monotonicMs() - fromMs).toBe(600_000)
})
