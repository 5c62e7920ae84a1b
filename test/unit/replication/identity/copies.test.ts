// What nodes remember about a copy of a running member, and what such a copy may do.
import { silentLog } from '../../../../src/base/log.ts'
import { heldBy } from '../../../../src/node/location-duties.ts'
import { AddressBook } from '../../../../src/replication/identity/address-book.ts'
import { CopyGate } from '../../../../src/replication/identity/copy-gate.ts'
import type { CopyGateDeps } from '../../../../src/replication/identity/copy-gate.ts'
import { COPY_NOTE_PATH, CopyNote } from '../../../../src/replication/identity/copy-note.ts'
import { PeerMemory } from '../../../../src/replication/identity/peer-memory.ts'
import type { PeerProcess } from '../../../../src/replication/ports.ts'
import { createSimDisk } from '../../../sim/world/sim-disk-fixture.ts'

/** A process of the member b. `ids` are the starts on its disk. */
const processOf = (...ids: string[]): PeerProcess => ({
  nodeId: 'b',
  memberId: 'b/1',
  raftAddress: 'b:1',
  instanceId: ids.join(),
  runs: { number: ids.length, ids, logEnd: { term: 1, index: 1, lastTerm: 1 } },
})

test('a rejected copy stays out while its original is down, also after restarts', async () => {
  const fixture = createSimDisk(1)
  /** Starts the member a. `original` is the process that responds at the address of b. */
  async function admits(newcomer: PeerProcess, original: PeerProcess | null): Promise<boolean> {
    fixture.disk.crash()
    const peers = await fixture.run(PeerMemory.open(fixture.disk.mount()))
    const addresses = new AddressBook('a/1', { peers: [], raftAddress: 'a:1' }, peers)
    addresses.setMembership({ members: [{ id: 'b/1', role: 'voter', raftAddress: 'b:1' }] })
    const gate = new CopyGate({
      addresses,
      clock: fixture.clock,
      identity: { peers },
      logger: silentLog,
      requests: { ask: async () => ({}) },
      transport: { reach: () => original },
    } as unknown as CopyGateDeps)
    const isAdmitted = await fixture.run(Promise.resolve(gate.admit(newcomer, null)))
    await fixture.steps(100)
    return isAdmitted
  }
  expect(await admits(processOf('first', 'copy'), processOf('first'))).toBe(false)
  expect(await admits(processOf('first', 'copy', 'restarted copy'), null)).toBe(false)
  expect(await admits(processOf('first', 'restarted original'), null)).toBe(true)
})

test("a copy's note counts until it gets another cluster or other peers, and always if it is damaged", async () => {
  const fixture = createSimDisk(1)
  const disk = fixture.disk.mount()
  const open = () => fixture.run(CopyNote.open(disk))
  const subject = { clusterId: 'c1', peers: [{ raftAddress: 'a:1' }] }
  const applies = async () => {
    const note = await open()
    const changes = [{}, { clusterId: null }, { clusterId: 'c2' }, { peers: [{ raftAddress: 'other:1' }] }]
    return changes.map((change) => note.appliesTo({ ...subject, ...change }))
  }
  await fixture.run((await open()).write(subject, 'a:1'))
  expect(await applies()).toEqual([true, true, false, false])
  await fixture.run(disk.writeFileAtomic(COPY_NOTE_PATH, Buffer.from('{')))
  expect(await applies()).toEqual([true, true, true, true])
})

test('a copy that stops has no writes for the backup location', () => {
  const state = { loaded: { applied: { index: 9 } }, spans: { all: [] } }
  const held = [false, true].map((isCopy) => {
    const replica = { status: () => ({ isCopy, quarantined: null, repairing: null }) }
    return heldBy(...([replica, state] as unknown as Parameters<typeof heldBy>))?.through
  })
  expect(held).toEqual([9, undefined])
})
