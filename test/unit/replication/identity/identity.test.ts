// The identity file keeps the identity of a node across restarts, crashes, damage and mistakes.
import { NodeIdentity } from '../../../../src/replication/identity/identity.ts'
import { createSimDisk, type SimDiskFixture } from '../../../sim/world/sim-disk-fixture.ts'
import { runCount } from '../../../support/run-count.ts'

function open(fixture: SimDiskFixture, nodeId = 'node-a'): Promise<NodeIdentity> {
  const { disk, random } = fixture
  return fixture.run(NodeIdentity.open({ disk: disk.mount(), nodeId, random }))
}

test('the first start creates an incarnation that survives restarts and crashes', async () => {
  const fixture = createSimDisk(1)
  const first = await open(fixture)
  expect(first.memberId).toMatch(/^node-a\/[0-9a-f]{8}-[0-9a-f]{4}-4[0-9a-f]{3}-[89ab][0-9a-f]{3}-[0-9a-f]{12}$/)
  expect([first.nodeId, first.clusterId]).toEqual(['node-a', null])
  fixture.disk.crash()
  expect((await open(fixture)).memberId).toBe(first.memberId)
})

test('an empty disk results in a new member', async () => {
  expect((await open(createSimDisk(1))).memberId).not.toBe((await open(createSimDisk(2))).memberId)
})

test('the cluster ID is stored durably and never changes', async () => {
  const fixture = createSimDisk(1)
  const identity = await open(fixture)
  await fixture.run(identity.setClusterId('c1'))
  await fixture.run(identity.setClusterId('c1'))
  await expect(identity.setClusterId('c2')).rejects.toThrow('belongs to cluster c1')
  fixture.disk.crash()
  const reopened = await open(fixture)
  expect([reopened.clusterId, reopened.memberId]).toEqual(['c1', identity.memberId])
})

test('a crash while storing the cluster ID leaves either the old or the new identity of the same member', async () => {
  const seen = new Set<string | null>()
  for (let seed = 0; seed < 100; seed++) {
    const fixture = createSimDisk(seed)
    const identity = await open(fixture)
    void identity.setClusterId('c1')
    await fixture.steps(seed % 8)
    fixture.disk.crash()
    const reopened = await open(fixture)
    expect(reopened.memberId).toBe(identity.memberId)
    seen.add(reopened.clusterId)
  }
  expect(seen).toEqual(new Set(['c1', null]))
})

test('data that a killed process left in the page cache is made durable before it is used', async () => {
  const seen = new Set<string | null>()
  for (let seed = 0; seed < 100; seed++) {
    const fixture = createSimDisk(seed)
    const identity = await open(fixture)
    void identity.setClusterId('c1')
    await fixture.steps(seed % 8)
    fixture.disk.kill()
    const { clusterId } = await open(fixture)
    fixture.disk.crash()
    expect((await open(fixture)).clusterId).toBe(clusterId)
    seen.add(clusterId)
  }
  expect(seen).toEqual(new Set(['c1', null]))
})

test('a failed write does not change the identity', async () => {
  const fixture = createSimDisk(1)
  const identity = await open(fixture)
  fixture.disk.failNextSync()
  await expect(fixture.run(identity.setClusterId('c1'))).rejects.toMatchObject({ code: 'EIO' })
  expect(identity.clusterId).toBeNull()
})

test('the data directory of another node is rejected with both names', async () => {
  const fixture = createSimDisk(1)
  await open(fixture)
  await expect(open(fixture, 'node-b')).rejects.toMatchObject({
    code: 'IDENTITY_MISMATCH',
    message: expect.stringMatching(/belongs to node "node-a", but this node is "node-b"/),
  })
})

test('a flipped bit is corrected', async () => {
  const fixture = createSimDisk(1)
  const identity = await open(fixture)
  await fixture.run(identity.setClusterId('c1'))
  const content = fixture.disk.files.snapshot().get('identity.json') ?? Buffer.alloc(0)
  const bitCount = content.length * 8
  for (let bit = 0; bit < bitCount; bit += Math.round(bitCount / runCount(bitCount))) {
    const damaged = createSimDisk(2)
    damaged.disk.files.put('identity.json', content)
    damaged.disk.files.lookup('identity.json')?.flipBit(bit)
    const { clusterId, memberId } = await open(damaged)
    expect([memberId, clusterId]).toEqual([identity.memberId, 'c1'])
  }
})

test('a file with a newer version is rejected with its version, and is not treated as damaged', async () => {
  const fixture = createSimDisk(1)
  fixture.disk.files.put('identity.json', Buffer.from('{"version":2}'))
  await expect(open(fixture)).rejects.toMatchObject({
    code: 'IDENTITY_MISMATCH',
    message: expect.stringMatching(/version is 2/),
  })
})

test('a quarantine is stored durably with its reason until the disk is emptied', async () => {
  const fixture = createSimDisk(1)
  const identity = await open(fixture)
  expect(identity.quarantined).toBeNull()
  await fixture.run(identity.quarantine('the first reason', 'state'))
  await fixture.run(identity.quarantine('another', 'member'))
  fixture.disk.crash()
  const reopened = await open(fixture)
  const { memberId, quarantined, quarantinedScope } = reopened
  expect([quarantined, quarantinedScope, memberId]).toEqual(['the first reason', 'state', identity.memberId])
})

test('a damaged quarantine file still counts as a quarantine', async () => {
  const fixture = createSimDisk(1)
  await open(fixture)
  await fixture.run(fixture.disk.mount().writeFileAtomic('quarantine.json', Buffer.from('{')))
  expect((await open(fixture)).quarantined).toContain('quarantine.json')
})
