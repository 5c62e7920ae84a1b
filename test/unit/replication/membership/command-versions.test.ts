// The newest version of commands that all members support.
import { silentLog } from '../../../../src/base/log.ts'
import { PeerMemory } from '../../../../src/replication/identity/peer-memory.ts'
import { CommandVersions } from '../../../../src/replication/membership/command-versions.ts'
import { createSimDisk } from '../../../sim/world/sim-disk-fixture.ts'

test('a member whose version is unknown, or too old for a peer, counts as the previous release', async () => {
  const fixture = createSimDisk(1)
  const memory = await fixture.run(PeerMemory.open(fixture.disk.mount()))
  const versions = new CommandVersions(memory, silentLog)
  versions.heard({ nodeId: 'n2', memberId: 'n2/a', raftAddress: 'n2:1', commandVersion: 13 })
  expect([versions.lowestOf(['n1/a', 'n2/a']), versions.lowestKnownOf(['n1/a', 'n2/a'])]).toEqual([12, 13])
  await fixture.run(memory.rememberVersion('n1/a', 2, 1, silentLog))
  expect([versions.lowestOf(['n1/a', 'n2/a']), versions.lowestKnownOf(['n1/a', 'n2/a'])]).toEqual([12, 12])
})

test('reports spread the version of the latest run, also after a rollback or the end of a hold', async () => {
  const witnessOf = async (number: number, commandVersion: number): Promise<CommandVersions> => {
    const fixture = createSimDisk(1)
    const versions = new CommandVersions(await fixture.run(PeerMemory.open(fixture.disk.mount())), silentLog)
    versions.heard({
      nodeId: 'n2',
      memberId: 'n2/a',
      raftAddress: 'n2:1',
      commandVersion,
      runs: { number, ids: ['r'], logEnd: { term: 0, index: 0, lastTerm: 0 } },
    })
    return versions
  }
  const [own, upgraded, rolledBack] = [await witnessOf(1, 12), await witnessOf(2, 13), await witnessOf(3, 12)]
  const released = await witnessOf(3, 13)
  const learned = [upgraded, rolledBack, upgraded, released, rolledBack].map((other) => {
    own.onReport(other.reportOn(['n1/a', 'n2/a'], 'n3/a'))
    return own.lowestOf(['n2/a'])
  })
  expect(learned).toEqual([13, 12, 12, 13, 13])
})

test('only a peer with the formats of the previous release is told a version for unknown members', async () => {
  const fixture = createSimDisk(1)
  const versions = new CommandVersions(await fixture.run(PeerMemory.open(fixture.disk.mount())), silentLog)
  const reportTo = (commandVersion: number) => {
    versions.heard({ nodeId: 'n2', memberId: 'n2/a', raftAddress: 'n2:1', commandVersion })
    return versions.reportOn(['n1/a', 'n2/a'], 'n2/a').versions
  }
  expect([reportTo(12), reportTo(13)]).toEqual([[{ memberId: 'n1/a', version: 12, runNumber: 0 }], []])
})
