import { mkdtemp, readFile, readdir, rm, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import path from 'node:path'
import { must } from '../../../src/base/assert.ts'
import { silentLog } from '../../../src/base/log.ts'
import { systemRandom as random } from '../../../src/base/random.ts'
import { openData } from '../../../src/recovery/open-data.ts'
import { repairLog } from '../../../src/recovery/repair-log.ts'
import { NodeIdentity } from '../../../src/replication/identity/identity.ts'
import { SegmentedLog } from '../../../src/replication/log/segmented-log.ts'
import { writeFirstEntries } from '../../../src/replication/membership/bootstrap.ts'
import { StateMachine } from '../../../src/state/state-machine.ts'
import { NodeDisk } from '../../../src/storage/node-disk.ts'
import { ReplaceableLevelStore } from '../../../src/storage/leveldb/replaceable-level-store.ts'

const COUNT = 200
const NODE = { nodeId: 'n1', raftAddress: 'localhost:1' }

let home: string
beforeEach(async () => {
  home = await mkdtemp(path.join(tmpdir(), 'insi-repair-log-'))
})
afterEach(() => rm(home, { recursive: true, force: true }))

/** Flips a bit in the only log in `directory`, at this share of its content. */
async function flipBit(directory: string, share: number): Promise<void> {
  const name = (await readdir(directory)).find((each) => each.endsWith('.log'))
  const file = path.join(directory, must(name, 'there is a log'))
  const bytes = await readFile(file)
  const at = Math.floor(bytes.findLastIndex((byte) => byte !== 0) * share)
  bytes[at] = (bytes[at] ?? 0) ^ 4
  await writeFile(file, bytes)
}

test('a flipped bit in the log and another one in the write-ahead log of the state lose nothing', async () => {
  const disk = new NodeDisk(home)
  const identity = await NodeIdentity.open({ disk, nodeId: NODE.nodeId, random })
  const log = await SegmentedLog.open({ disk, directory: 'log', random, create: true })
  await writeFirstEntries(log, identity, NODE)
  await identity.setClusterId(random.uuid())
  const state = await StateMachine.open(await ReplaceableLevelStore.open(path.join(home, 'state')))
  for (let index = 1; index <= COUNT; index++) {
    if (index > 1) log.append([{ index, term: 1, kind: 'noop', data: Buffer.alloc(0) }])
    await log.flush(null)
    await state.apply(must(log.entries(index, index + 1, 1e6), 'it was appended'))
  }
  await log.close()
  await state.close()
  await flipBit(path.join(home, 'state', 'generation-000001'), 0.25)
  await flipBit(path.join(home, 'log'), 0.5)
  const repair = await repairLog({ ...NODE, directory: home }, ({ isExact }) => isExact)
  expect(repair).toMatchObject({ isDone: true, isExact: true, lostCount: 0 })
})

test('what an interrupted repair has left behind does not replace the data that is set aside later', async () => {
  const disk = new NodeDisk(home)
  await (await NodeIdentity.open({ disk, nodeId: NODE.nodeId, random })).setClusterId(random.uuid())
  for (const [directory, content] of [
    ['set-aside/log', 'old'],
    ['log', 'current'],
  ] as const) {
    await disk.makeDirectory(directory)
    await disk.writeFileAtomic(`${directory}/00000001-0000000000000001.log`, Buffer.from(content.repeat(100)))
  }
  const source = { ...NODE, directory: home, disk, hasPeers: true, segmentSizeBytes: 1e6, damage: null }
  const { log, state } = await openData({ ...source, logger: silentLog })
  await log.close()
  await state.close()
  const kept = await disk.readFile('set-aside/log/00000001-0000000000000001.log')
  expect(kept?.toString()).toMatch(/^current/)
})
