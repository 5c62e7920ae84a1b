// Which disk a cluster continues with after a quorum loss.
import { chooseSurvivor, parseReports } from '../../../src/recovery/choose-survivor.ts'
import type { DiskReport } from '../../../src/recovery/choose-survivor.ts'

const THREE = ['n0', 'n1', 'n2']
const FIVE = [...THREE, 'n3', 'n4']

type Changes = Partial<NonNullable<DiskReport['data']>>

function disk(nodeId: string, lastIndex: number, voters: readonly string[], changes: Changes = {}): DiskReport {
  const members = voters.map((voter) => ({ id: `${voter}/1`, role: 'voter' }))
  return { nodeId, data: { clusterId: 'c', memberId: `${nodeId}/1`, lastTerm: 2, lastIndex, members, ...changes } }
}
const empty = (nodeId: string): DiskReport => ({ nodeId, data: null })

/** Pass a node ID instead of a report for a disk that could not be read. */
function outcome(disks: readonly (DiskReport | string)[], configured = THREE): string {
  const nodeIds = disks.map((one) => (typeof one === 'string' ? one : one.nodeId))
  const reports = disks.filter((one) => typeof one !== 'string')
  const choice = chooseSurvivor(nodeIds, reports, configured, true)
  return 'refusal' in choice ? choice.refusal : choice.survivor.nodeId
}

test('the highest term wins, and then the longest log', () => {
  expect(outcome([disk('n0', 90, FIVE), disk('n1', 80, FIVE, { lastTerm: 3 })], FIVE)).toBe('n1')
  expect(outcome([disk('n0', 80, FIVE), disk('n1', 90, FIVE), empty('n2')], FIVE)).toBe('n1')
})

describe('the disks of former members', () => {
  const former = [disk('n3', 50, FIVE), disk('n4', 40, FIVE)]

  test('do not count toward the quorum', () => {
    expect(outcome([empty('n0'), disk('n1', 90, THREE), ...former])).toBe('n1')
    expect(outcome([disk('n1', 90, THREE), ...former], FIVE)).toBe('n1')
    expect(outcome([disk('n0', 10, THREE, { memberId: 'n0/old' }), disk('n1', 90, THREE)])).toBe('n1')
  })

  test('do not increase the quorum', () => {
    expect(outcome([disk('n0', 90, THREE), disk('n1', 90, THREE), ...former])).toContain('2 of 3 voters')
  })

  test('are no survivors', () => {
    expect(outcome([...THREE.map(empty), ...former])).toContain('No member has any data')
  })

  test('are no obstacle if they cannot be read or belong to another cluster', () => {
    expect(outcome([disk('n1', 90, THREE), 'n3', disk('n4', 99, FIVE, { clusterId: 'older' })])).toBe('n1')
  })
})

test('members that the configuration lacks count like any other', () => {
  expect(outcome([disk('n1', 90, FIVE), disk('n3', 90, FIVE), disk('n4', 90, FIVE)])).toContain('Start n1, n3, n4')
  expect(outcome([disk('n1', 90, FIVE), 'n3'])).toContain('may have the latest data: n3')
  expect(outcome([disk('n1', 20, THREE), disk('n3', 90, FIVE)])).toBe('n3')
})

test('a disk that was not read, or one of another cluster, prevents a choice', () => {
  expect(outcome(['n0', disk('n1', 90, THREE)])).toContain('may have the latest data: n0')
  expect(outcome([disk('n0', 9, THREE, { clusterId: 'd' }), disk('n1', 90, THREE)])).toContain('different clusters')
})

test('if the logs are damaged, the configuration says who votes', () => {
  const damaged = (nodeId: string) => disk(nodeId, 90, [], { members: null })
  expect(outcome([damaged('n1')])).toBe('n1')
  expect(outcome([damaged('n1'), damaged('n2')])).toContain('2 of 3 voters')
})

test('input that is cut off or is not a report is rejected', () => {
  const line = JSON.stringify(disk('n1', 90, THREE))
  expect(parseReports(`${line}\n\n`)).toEqual([disk('n1', 90, THREE)])
  expect(() => parseReports(line.slice(0, -9))).toThrow('JSON')
  expect(() => parseReports('{"nodeId":"n1"}')).toThrow('data')
})

test('a mistyped, missing or repeated name prevents a choice', () => {
  const [older, newer] = [disk('n2', 13, THREE), disk('n1', 14, THREE)]
  expect(chooseSurvivor(['n2', 'nn1'], [older], THREE)).toMatchObject({ refusal: expect.stringContaining('nn1') })
  expect(chooseSurvivor(['n2'], [older, newer], THREE)).toMatchObject({ refusal: expect.stringContaining('Name n1') })
  expect(chooseSurvivor(['n2'], [older, { ...older }], THREE)).toMatchObject({
    refusal: expect.stringContaining('once'),
  })
})

test('for snapshots, the refusal names the newest disk, but only if all were read', () => {
  const disks = [disk('n0', 80, THREE), disk('n1', 90, THREE)]
  expect(outcome([...disks, disk('n2', 85, THREE)])).toContain('recover-alone --as n1 --confirm c')
  expect(outcome([disk('n0', 80, ['n0'])], ['n0'])).toContain('recover-alone --as n0 --confirm c')
  expect(outcome([...disks, 'n2'])).not.toContain('recover-alone')
})

test('if the logs are equal, the disk with more files wins', () => {
  expect(outcome([disk('n0', 90, FIVE, { missingFileCount: 2 }), disk('n1', 90, FIVE)], FIVE)).toBe('n1')
})
