// The newest version of commands that all members support.
import { CommandVersions } from '../../../src/replication/membership/command-versions.ts'
import { PeerMemory } from '../../../src/replication/membership/peer-memory.ts'
import { silentLog } from '../../../src/base/log.ts'
import { createSimDisk } from '../../sim/world/sim-disk-fixture.ts'

test('a member whose version is unknown, or was stored before 0.1.0, counts as 0.1.0', async () => {
  const fixture = createSimDisk(1)
  const memory = await fixture.run(PeerMemory.open(fixture.disk.mount()))
  const versions = new CommandVersions(memory, silentLog)
  versions.heard({ nodeId: 'n2', memberId: 'n2/a', raftAddress: 'n2:1', commandVersion: 8 })
  expect([versions.lowestOf(['n1/a', 'n2/a']), versions.lowestKnownOf(['n1/a', 'n2/a'])]).toEqual([6, 8])
  await fixture.run(memory.rememberVersion('n1/a', 2, 1, silentLog))
  expect([versions.lowestOf(['n1/a', 'n2/a']), versions.lowestKnownOf(['n1/a', 'n2/a'])]).toEqual([6, 6])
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
  const [own, upgraded, rolledBack] = [await witnessOf(1, 6), await witnessOf(2, 8), await witnessOf(3, 6)]
  const released = await witnessOf(3, 8)
  const learned = [upgraded, rolledBack, upgraded, released, rolledBack].map((other) => {
    own.onReport(other.reportOn(['n1/a', 'n2/a']))
    return own.lowestOf(['n2/a'])
  })
  expect(learned).toEqual([8, 6, 6, 8, 8])
})
