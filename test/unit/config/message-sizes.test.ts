// The largest accepted values of all options that affect the size of messages between nodes work, even in combination.
import { encodeCommand } from '../../../src/state/commands/command-codec.ts'
import type { PeerMessage } from '../../../src/replication/peer-messages.ts'
import { encodePeerMessage } from '../../../src/replication/transport/peer-codec.ts'
import { KEY_BYTES_MAX } from '../../../src/contract/limits.ts'
import { StateDriver, createTenant, set } from '../state/state-fixtures.ts'
import { SECRET_LINE, parse, singleNodeFile } from './cluster-file.ts'
import { configOf } from '../../support/nodes/config-of.ts'

const MIB = 2 ** 20

/** The largest size in whole MiB that the configuration accepts for an option. */
function largestAccepted(name: string): number {
  for (let mebibytes = 32; mebibytes > 0; mebibytes -= 1) {
    if (isAccepted(name, mebibytes * MIB)) return mebibytes * MIB
  }
  throw new Error(`${name} accepts no size`)
}

function isAccepted(name: string, sizeBytes: number): boolean {
  const settings = { 'raft.inflightSizeMax': MIB * 1_024, [name]: sizeBytes }
  const flags = Object.entries(settings).map(([option, text]) => ({ name: option, text: String(text), flag: '--set' }))
  try {
    parse(singleNodeFile(SECRET_LINE), { settings: flags })
    return true
  } catch {
    return false
  }
}

const valueSizeBytes = configOf('limits: { valueSizeMax: 256MiB }').limits.valueSizeBytesMax
const key = 'k'.repeat(KEY_BYTES_MAX - 1)

test('a snapshot with the largest values fits into messages of the largest chunk size', async () => {
  const state = await StateDriver.open()
  await state.applyAll(createTenant('u1', { diskBytes: 1e9 }))
  // The parts of a large commit are the largest records.
  const sizesMib = [3.9, 4.5, 2.9, 4.5]
  for (const [at, size] of sizesMib.entries())
    await state.applyAll(set(key + at, 'v'.repeat(size * MIB), { tenantId: 1 }))
  const snapshot = await state.machine.openSnapshot()
  const chunkSizeBytes = largestAccepted('raft.snapshotChunkSize')
  const meta = { index: snapshot.index, term: snapshot.term, membership: { members: [] } }
  for await (const data of snapshot.chunks(chunkSizeBytes)) {
    const chunk: PeerMessage = { type: 'SnapshotChunk', transferId: 1, term: 1, sequence: 0, meta, last: false, data }
    expect(() => encodePeerMessage(chunk)).not.toThrow()
  }
  await snapshot.close()
})

test('the largest command fits into one message, and so do as many of the smallest commands as messageSizeMax allows', () => {
  const messageSizeBytes = largestAccepted('raft.messageSizeMax')
  const write = { timeMs: 1, space: 'value', tenantId: 1, ttlMs: 0 } as const
  const value = Buffer.alloc(valueSizeBytes)
  const largest = encodeCommand({ ...write, type: 'kv.cas', key: Buffer.from(key), oldValue: value, newValue: value })
  const smallest = encodeCommand({ ...write, type: 'kv.delete', key: Buffer.from('k') })
  const smallestCount = Math.floor(messageSizeBytes / smallest.length)
  for (const commands of [[largest], Array.from({ length: smallestCount }, () => smallest)]) {
    const entries = commands.map((data, at) => ({ index: at + 1, term: 1, kind: 'command' as const, data }))
    const head = { from: 'node0/a', to: 'node1/b', term: 1, prevLogIndex: 0, prevLogTerm: 0 }
    const message = { type: 'AppendEntries' as const, ...head, entries, leaderCommit: 0, readRound: 0 }
    expect(() => encodePeerMessage({ type: 'Raft', message })).not.toThrow()
  }
})
