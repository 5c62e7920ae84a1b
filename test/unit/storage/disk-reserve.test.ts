// The disk reserve: when a node is short of space, and how the ballast helps.
import { silentLog } from '../../../src/base/log.ts'
import type { Disk } from '../../../src/storage/disk.ts'
import { DiskReserve, reservedDisk } from '../../../src/storage/disk-reserve.ts'
import { spaceOf } from '../../../src/storage/disk-space.ts'
import { createSimDisk } from '../../sim/world/sim-disk-fixture.ts'
import type { SimDiskFixture } from '../../sim/world/sim-disk-fixture.ts'

/** The thresholds are shares of the disk size on small disks, so a tiny disk is sufficient for the tests. */
const SIZE_BYTES = 1024 * 1024
const UNIT_BYTES = SIZE_BYTES / 64
const BALLAST_BYTES = Math.floor(SIZE_BYTES / 5)

interface Fixture extends SimDiskFixture {
  readonly reserve: DiskReserve
  readonly reserved: Disk
  /** Lets the reserve check the disk and react. */
  pass(): Promise<void>
}

/** A disk of 64 units with this much free space, for which a reserve has been opened. */
async function open(freeBytes: number, fixture = createSimDisk(1)): Promise<Fixture> {
  const { clock, disk, random, run, steps } = fixture
  disk.sizeBytes = SIZE_BYTES
  disk.freeBytes = freeBytes
  const mount = disk.mount()
  const reserve = await run(DiskReserve.open({ disk: mount, clock, random, log: silentLog }))
  reserve.start()
  return { ...fixture, reserve, reserved: reservedDisk(mount, reserve), pass: () => steps(60) }
}

const ballastOf = ({ disk }: SimDiskFixture): number => disk.files.lookup('ballast')?.sizeBytes ?? 0

test('a node is short of space when a third of a small disk is left, and needs more than that to recover', async () => {
  const fixture = await open(60 * UNIT_BYTES)
  const roomWith = async (freeUnits: number): Promise<string> => {
    fixture.disk.freeBytes = freeUnits * UNIT_BYTES
    await fixture.pass()
    return fixture.reserve.room
  }
  await fixture.pass()
  const rooms = []
  for (const freeUnits of [22, 20, 22, 27, 20, 12, 14, 17, 22, 27]) rooms.push(await roomWith(freeUnits))
  expect(rooms).toEqual(['ample', 'short', 'short', 'ample', 'short', 'full', 'full', 'short', 'short', 'ample'])
})

test('a ballast is created if there is enough space, and removed when a write runs out of space', async () => {
  const fixture = await open(60 * UNIT_BYTES)
  await fixture.pass()
  expect(ballastOf(fixture)).toBe(BALLAST_BYTES)
  const { disk, reserved, run } = fixture
  const file = await run(reserved.open('f', { create: true, durableWrites: true }))
  disk.freeBytes = 10
  await run(file.write(0, [Buffer.from('0123456789'), Buffer.from('abcdef')]))
  expect(file.readSync(0, 100).toString()).toBe('0123456789abcdef')
  expect(ballastOf(fixture)).toBe(0)
  disk.freeBytes = 0
  await expect(run(file.write(16, [Buffer.from('x')]))).rejects.toMatchObject({ code: 'ENOSPC' })
})

test.each([0, 0.9])(
  'a node that starts with too little space for a compaction (%d) uses its ballast, and creates a new one later',
  async (share) => {
    const freeBytes = Math.floor(share * BALLAST_BYTES)
    const before = await open(60 * UNIT_BYTES)
    await before.pass()
    before.disk.kill()
    const fixture = await open(freeBytes, before)
    expect(ballastOf(fixture)).toBe(0)
    expect(fixture.disk.freeBytes).toBe(freeBytes + BALLAST_BYTES)
    // Deletes can use most of the space from the ballast.
    fixture.reserve.allowSpending(true)
    await fixture.pass()
    expect(fixture.reserve.room).toBe('short')
    fixture.disk.freeBytes = 60 * UNIT_BYTES
    await fixture.pass()
    expect(ballastOf(fixture)).toBe(BALLAST_BYTES)
  },
)

test('without its ballast, a node keeps the space for compactions free unless the cluster only accepts deletes', async () => {
  const fixture = await open(12 * UNIT_BYTES)
  const { reserve, pass } = fixture
  expect(reserve.room).toBe('full')
  reserve.allowSpending(true)
  await pass()
  expect(reserve.room).toBe('short')
  reserve.allowSpending(false)
  await pass()
  expect(reserve.room).toBe('full')
})

test('a ballast that was not completed is replaced on the next start', async () => {
  const before = await open(60 * UNIT_BYTES)
  await before.pass()
  const file = await before.run(before.disk.mount().open('ballast', { create: false, durableWrites: true }))
  await before.run(file.truncate(UNIT_BYTES))
  await before.run(file.sync())
  before.disk.kill()
  const fixture = await open(60 * UNIT_BYTES, before)
  await fixture.pass()
  expect(ballastOf(fixture)).toBe(BALLAST_BYTES)
})

test('a failed sync is never retried, not even if the disk was full', async () => {
  const fixture = await open(60 * UNIT_BYTES)
  await fixture.pass()
  const file = await fixture.run(fixture.reserved.open('f', { create: true }))
  await fixture.run(file.write(0, [Buffer.from('a')]))
  fixture.disk.failNextSync()
  await expect(fixture.run(file.sync())).rejects.toMatchObject({ code: 'EIO' })
  expect(ballastOf(fixture)).toBe(BALLAST_BYTES)
})

test('data written since the last check is taken into account', async () => {
  const fixture = await open(23 * UNIT_BYTES)
  const file = await fixture.run(fixture.reserved.open('f', { create: true }))
  expect(fixture.reserve.room).toBe('ample')
  void file.write(0, [Buffer.alloc(2 * UNIT_BYTES)])
  expect(fixture.reserve.room).toBe('short')
})

test('a disk without free inodes counts as full', () => {
  const disk = { bavail: 700, blocks: 1_000, bsize: 4_096, files: 10_000, ffree: 5_000 }
  expect(spaceOf(disk)).toEqual({ freeBytes: 500 * 4_096, sizeBytes: 1_000 * 4_096 })
  expect(spaceOf({ ...disk, ffree: 0 }).freeBytes).toBe(0)
  expect(spaceOf({ ...disk, files: 0, ffree: 0 }).freeBytes).toBe(700 * 4_096)
})

test('free space is counted in fragments, which can be smaller than the preferred block size', () => {
  const disk = { bavail: 700, blocks: 1_000, bsize: 1_048_576, frsize: 4_096, files: 0, ffree: 0 }
  expect(spaceOf(disk)).toEqual({ freeBytes: 700 * 4_096, sizeBytes: 1_000 * 4_096 })
})
