// Files that were damaged on the disk of a single node, so that there is no intact copy.
import { createHash, randomBytes } from 'node:crypto'
import { writeFile } from 'node:fs/promises'
import path from 'node:path'
import { BackupReader, decodeContentHead } from '../../../src/contract/backup-stream.ts'
import { FRAME_TYPES } from '../../../src/contract/frames.ts'
import { BlobFiles } from '../../../src/storage/blob-files.ts'
import { eventually } from '../../support/eventually.ts'
import { HttpNode, ROOT_KEY } from '../../support/nodes/http-node.ts'
import { ROOT_CALLER } from '../../support/nodes/root-caller.ts'

const BLOB = '/db/api/v1/blob'
const content = randomBytes(1024 * 1024)

let node: HttpNode
beforeAll(async () => {
  node = await HttpNode.start()
  node.services.upkeep.start()
})
afterAll(() => node.stop())

/** Uploads a file, and changes the byte at `damagedAt` on the disk. */
async function storeDamaged(key: string, damagedAt: number): Promise<void> {
  const stored = await node.call('public', `${BLOB}/set?key=${key}`, { token: ROOT_KEY, body: content })
  expect(stored.status).toBe(200)
  const damaged = Buffer.from(content)
  damaged[damagedAt] = (content[damagedAt] ?? 0) ^ 1
  const file = path.join(node.directory, 'blobs/the-root-prefix', createHash('sha256').update(key).digest('hex'))
  // The name is a link to the content.
  await eventually('the file has its name', () => writeFile(file, damaged, { flag: 'r+' }).then(() => true))
}

async function download(key: string, range = ''): Promise<{ status: number; isRight: boolean }> {
  const answer = await fetch(`http://127.0.0.1:${node.port('public')}${BLOB}/get?key=${key}`, {
    headers: { Authorization: ROOT_KEY, ...(range === '' ? {} : { Range: `bytes=${range}` }) },
  })
  const [start = 0] = range.split('-').map(Number)
  const body = Buffer.from(await answer.arrayBuffer())
  return { status: answer.status, isRight: body.equals(content.subarray(start, start + body.length)) }
}

/** The keys of the files in a new backup. */
async function backedUp(): Promise<string[]> {
  const backup = await node.services.backups.begin(ROOT_CALLER, 'linearizable')
  try {
    const reader = new BackupReader()
    const keys: string[] = []
    for await (const chunk of backup.chunks()) {
      for (const { payload, typeCode } of reader.push(chunk)) {
        if (typeCode === FRAME_TYPES.content) keys.push(String(decodeContentHead(payload).key))
      }
    }
    reader.end()
    return keys
  } finally {
    await backup.end()
  }
}

test('the intact parts of a damaged file can be read, but never the damaged ones', async () => {
  await storeDamaged('rotten', 600_000)
  expect(await download('rotten', '0-9')).toEqual({ status: 206, isRight: true })
  expect((await download('rotten', '600000-600009')).status).toBe(503)
  // The response has begun when the damage is found, so only a broken connection tells the client.
  await expect(download('rotten')).rejects.toThrow('terminated')
})

test('a piece that is damaged after its block was checked is not returned', async () => {
  const files = await BlobFiles.open(path.join(node.directory, 'pieces'))
  const written = await files.create('a')
  await written.write([content])
  await written.finish()
  const opened = await files.open('a')
  const pieceAt = async (at: number) => (await opened?.read(at, 100))?.equals(content.subarray(at, at + 100))
  expect(await pieceAt(5)).toBe(true)
  const damaged = Buffer.from(content).fill(0, 150_000, 150_100)
  await writeFile(path.join(node.directory, 'pieces/blob-content/a'), damaged, { flag: 'r+' })
  expect([await pieceAt(70_000), await pieceAt(140_000)]).toEqual([true, undefined])
  await opened?.close()
})

test('a backup leaves out a damaged file, and contains all others', async () => {
  await node.call('public', `${BLOB}/set?key=good`, { token: ROOT_KEY, body: 'x' })
  await storeDamaged('start', 0)
  await storeDamaged('end', 1_000_000)
  expect(await backedUp()).toEqual(['good'])
})
