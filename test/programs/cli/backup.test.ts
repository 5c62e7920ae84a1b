// Backups that a node does not complete.
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { mkdtemp, readdir, rm, writeFile } from 'node:fs/promises'
import { createServer } from 'node:http'
import type { Server, ServerResponse } from 'node:http'
import type { AddressInfo } from 'node:net'
import { tmpdir } from 'node:os'
import path from 'node:path'
import { text as streamText } from 'node:stream/consumers'
import { ArchiveError } from '../../../src/archive/archive.ts'
import { writeMark } from '../../../src/archive/catalog/history.ts'
import { DirectoryArchive } from '../../../src/archive/directory-archive.ts'
import { encodePage } from '../../../src/archive/formats/log-page.ts'
import { ByteWriter } from '../../../src/base/byte-codec.ts'
import { mix } from '../../../src/base/hash-mix.ts'
import { encodeManifest } from '../../../src/contract/backup-stream.ts'
import { FRAME_TYPES, encodeFrame } from '../../../src/contract/frames.ts'
import { eventually } from '../../support/eventually.ts'
import { INSIC, PROGRAM_ENVIRONMENT } from '../../support/programs.ts'
import { run } from '../../unit/cli/run.ts'
import type { Ran } from '../../unit/cli/run.ts'

const CLUSTER = '0ea36cf1'
const MANIFEST = encodeManifest({
  clusterId: '0ea36cf1-0000-4000-8000-000000000000',
  nodeId: 'node0',
  insiVersion: '1.0.0',
  commandVersion: 1,
  createdAt: '2026-11-23T09:15:00.000Z',
  index: 7,
  term: 1,
  lostValueCount: 0,
})

const HEADER = encodeFrame(
  FRAME_TYPES.header,
  Buffer.concat([Buffer.alloc(9), Buffer.of(0, 0, 0, 0, 0, 7, 0, 0, 0, 0, 0, 1)]),
)
const TRAILER = new ByteWriter(10).uint48(0).uint32(mix(0, HEADER.checksum)).finish()
/** Has no records. */
const WHOLE = Buffer.concat([MANIFEST, HEADER.bytes, encodeFrame(FRAME_TYPES.trailer, TRAILER).bytes])

let server: Server
let directory: string
let answers: ServerResponse[]
beforeEach(async () => {
  answers = []
  directory = await mkdtemp(path.join(tmpdir(), 'insic-backup-'))
  server = createServer((request, response) => {
    // Like a release without an archived log.
    if (request.url?.includes('/cluster/log') === true) return void response.writeHead(404).end()
    answers.push(response)
    response.writeHead(200, { 'content-type': 'application/octet-stream' })
    response.flushHeaders()
  })
  await new Promise<void>((resolve) => server.listen(0, '127.0.0.1', resolve))
})
afterEach(async () => {
  server.closeAllConnections()
  await new Promise((resolve) => server.close(resolve))
  await rm(directory, { recursive: true })
})

const addressOf = (): string => `127.0.0.1:${(server.address() as AddressInfo).port}`

function environmentOf(): Record<string, string> {
  const address = addressOf()
  return { INSI_PUBLIC_ADDRESS: address, INSI_PRIVATE_ADDRESS: address, INSI_INSTANCE_SECRET: 'secret' }
}

function backup(options: Parameters<typeof run>[2] = {}, ...flags: readonly string[]): Promise<Ran> {
  return run(['--root', 'cluster', 'backup', ...flags, `${directory}/`], environmentOf(), options)
}

const answer = (): Promise<ServerResponse> => eventually('the node is asked', () => answers[0])

test('the command fails if the node is stopped in the meantime, and leaves no file behind', async () => {
  const ran = backup()
  const response = await answer()
  response.write(MANIFEST)
  await eventually('it is being written', async () => ((await readdir(directory)).length > 0 ? true : undefined))
  response.destroy()
  expect(await ran).toEqual({
    code: 1,
    stdout: '',
    stderr: 'Error: the node aborted the backup (see its log): no backup was made\n',
  })
  expect(await readdir(directory)).toEqual([])
})

test('progress is shown on a terminal and removed at the end', async () => {
  let seen = ''
  const ran = backup({ watch: (stderr) => (seen = stderr) })
  const response = await answer()
  response.write(MANIFEST)
  await eventually('progress is seen', () => (seen.includes('MiB before compression') ? true : undefined))
  response.destroy()
  const { stderr } = await ran
  const clear = '\r\u001B[K'
  expect(stderr).toContain(`${clear}0.0 MiB before compression, 0.0 MiB/s`)
  expect(stderr).toContain(`${clear}Error: `)
})

test('an incomplete response is not a backup', async () => {
  const ran = backup()
  ;(await answer()).end(MANIFEST)
  expect(await ran).toMatchObject({ code: 1, stderr: expect.stringContaining('it is incomplete') })
  expect(await readdir(directory)).toEqual([])
})

test('it can be interrupted while the node is not sending anything', async () => {
  const interruption = new AbortController()
  const ran = backup({ interruption: interruption.signal })
  const response = await answer()
  await eventually('the head is sent', () => (response.headersSent ? true : undefined))
  interruption.abort()
  expect(await ran).toMatchObject({ code: 1, stderr: expect.stringContaining('interrupted: no backup was made') })
})

test('a new backup is not removed, even if one with a later time appears while it is being written', async () => {
  const ran = backup({}, '--keep', '1')
  const response = await answer()
  response.write(MANIFEST)
  await eventually('it is being written', async () => ((await readdir(directory)).length > 0 ? true : undefined))
  const [old, future] = [`insi-${CLUSTER}-20260101T000000Z.insi`, `insi-${CLUSTER}-20991231T000000Z.insi`]
  for (const name of [old, future]) await writeFile(path.join(directory, name), '')
  response.end(WHOLE.subarray(MANIFEST.length))
  expect(await ran).toMatchObject({ code: 0, stdout: expect.stringContaining(`Removed:  ${old}\n`) })
  expect((await readdir(directory)).toSorted()).toEqual([`insi-${CLUSTER}-20261123T091500Z.insi`, future])
})

test('it fails if the program that reads it from a pipe stops early', async () => {
  const child = spawn(process.execPath, [INSIC, '--root', 'cluster', 'backup', '-'], {
    env: { ...PROGRAM_ENVIRONMENT, ...environmentOf() },
  })
  const closed = once(child, 'close')
  child.stdout.destroy()
  ;(await answer()).end(WHOLE)
  expect(await streamText(child.stderr)).toBe('Error: no backup was made: write EPIPE\n')
  expect(await closed).toEqual([1, null])
})

test.each([
  [7, 0],
  [6, 1],
  [null, 1],
])(
  'without permission to read, if a node lacks entry 7 and the quorum has %s, the exit code is %i',
  async (last, code) => {
    await writeFile(`${directory}/insi-${CLUSTER}-20260101T000000Z.insi`, '')
    await writeMark(new DirectoryArchive(directory), { cluster: CLUSTER, kind: 'stored', through: 7, timeMs: 1 })
    const ends = [5, last]
    server.removeAllListeners('request').on('request', (request, response) => {
      if (request.url?.includes('/cluster/log') !== true) return void response.end(WHOLE)
      const through = ends.shift()
      if (!through) return void response.writeHead(404).end()
      response.end(encodePage({ clusterId: CLUSTER, after: through, through, timeMs: 1, stateHash: 1, files: [] }, []))
    })
    const denied = new ArchiveError('denied', { cause: { code: 'EACCES' } })
    const methods = Object.getOwnPropertyDescriptors(DirectoryArchive.prototype)
    DirectoryArchive.prototype.read = () => Promise.reject(denied)
    expect(await backup().finally(() => Object.defineProperties(DirectoryArchive.prototype, methods))).toMatchObject({
      code,
    })
  },
)

test('the list says whether the newest backup is encrypted, in a separate line', async () => {
  await writeFile(path.join(directory, `insi-${CLUSTER}-20261122T091500Z.insi`), WHOLE)
  await writeFile(path.join(directory, `insi-${CLUSTER}-20261123T091500Z.insi`), 'age-encryption.org/v1\n')
  const { stdout } = await run(['cluster', 'backups', directory], {})
  expect(stdout).toMatch(/ago\n.* ago\nNewest backup: encrypted\n$/)
})
