// The smart meters in examples/fleet, on three nodes.
import { connect } from '../../../src/client/index.ts'
import { eventually } from '../../support/eventually.ts'
import { ExampleProgram } from '../../support/examples/example-program.ts'
import { ProcessCluster } from '../../support/nodes/process-cluster.ts'

let cluster: ProcessCluster

beforeAll(async () => {
  cluster = await ProcessCluster.running(3)
})
afterAll(() => cluster.destroy())

const sentCount = ({ output }: ExampleProgram): number => output.match(/^Sent/gm)?.length ?? 0

async function sendsMore(meter: ExampleProgram): Promise<void> {
  const before = sentCount(meter)
  await eventually('the meter sends readings', () => sentCount(meter) > before + 2 || undefined)
}

test('a fleet works across a killed leader, and a stolen meter is locked out', async () => {
  const backendKey = await cluster.createDurableKey()
  const leader = await cluster.leader()
  // The programs use the leader until it fails.
  const urls = [...new Set([leader, ...cluster.nodeIds])].map((nodeId) => cluster.publicUrl(nodeId))
  const start = (key: string, ...words: string[]) =>
    new ExampleProgram(['node', ...words], { INSI_URL: urls.join(), INSI_API_KEY: key, INTERVAL_MS: '1' })
  const backend = async (...words: string[]) =>
    (await start(backendKey, 'fleet/backend.ts', ...words).ended()).split('\n').filter(Boolean)
  const showsOnline = (...lines: string[]) =>
    eventually(lines.join(), async () => {
      const shown = await backend('online', 'm1', 'm2', 'm3')
      return shown.toSorted().join() === lines.join() || undefined
    })

  const keys = Object.fromEntries((await backend('provision', 'm1', 'm2')).map((line) => line.split(' ')))
  expect((await backend('provision', 'm2', 'm3')).toSorted()).toEqual([
    expect.stringMatching(/^m2 .*this name exists/),
    expect.stringMatching(/^m3 insi_\S+$/),
  ])
  await using honest = start(keys.m1, 'fleet/meter.ts', 'm1')
  await using stolen = start(keys.m2, 'fleet/meter.ts', 'm2')
  await showsOnline('m1 online', 'm2 online', 'm3 offline')
  await sendsMore(honest)

  await cluster.kill(leader)
  await sendsMore(honest)
  await showsOnline('m1 online', 'm2 online', 'm3 offline')
  expect(await backend('disconnect', 'm1')).toEqual(['m1 has acknowledged'])
  expect(honest.output).toContain('The relay is off')

  const thief = connect(urls, keys.m2)
  await expect(thief.redis(['DEL', 'meter:m2:readings'])).rejects.toThrow('NOPERM')
  await expect(thief.redis(['XADD', 'meter:m1:readings', '*', 'wh', 0])).rejects.toThrow('NOPERM')
  await expect(thief.redis(['XADD', 'meter:m2:readings', '*', 'wh', 'x'.repeat(300)])).rejects.toThrow('too large')
  thief.close()
  expect(await backend('revoke', 'm2')).toEqual([])
  expect(await stolen.ended()).toContain('AUTHENTICATION_FAILED')
  await showsOnline('m1 online', 'm2 offline', 'm3 offline')

  await honest.kill()
  const stored = (await backend('readings', 'm1')).map((line) => Number(line.split(' ').at(-1)))
  expect(stored).toEqual(stored.map((_, at) => at + 1))
  expect(stored.length).toBeGreaterThanOrEqual(sentCount(honest))
})
