import { constants } from 'node:fs'
import { mkdtemp, readFile, readdir, readlink, rm, stat } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import path from 'node:path'
import { systemRandom } from '../../src/base/random.ts'
import { SegmentedLog } from '../../src/replication/log/segmented-log.ts'
import { NodeDisk } from '../../src/storage/node-disk.ts'
import { createSimDisk } from '../sim/world/sim-disk-fixture.ts'
import { describeDisk } from './disk.suite.ts'

const directories: string[] = []
afterAll(() => Promise.all(directories.map((directory) => rm(directory, { recursive: true, force: true }))))

async function temporaryDirectory(): Promise<string> {
  const directory = await mkdtemp(path.join(tmpdir(), 'insi-disk-'))
  directories.push(directory)
  return directory
}

describeDisk('real files', async () => ({
  disk: new NodeDisk(await temporaryDirectory()),
  run: (promise) => promise,
}))

describeDisk('the simulation', async () => {
  const fixture = createSimDisk(1)
  return { disk: fixture.disk.mount(), run: fixture.run }
})

describe('a disk on real files', () => {
  test('only the owner can access directories and files', async () => {
    const root = path.join(await temporaryDirectory(), 'data')
    const disk = new NodeDisk(root)
    await disk.makeDirectory('log/x')
    await (await disk.open('log/f', { create: true })).close()
    await disk.writeFileAtomic('log/g', Buffer.from('1'))
    const modes = await Promise.all(
      ['', 'log', 'log/x', 'log/f', 'log/g'].map(async (name) => (await stat(path.join(root, name))).mode & 0o777),
    )
    expect(modes).toEqual([0o700, 0o700, 0o700, 0o600, 0o600])
  })

  // On other platforms a durable write is a write and a sync, which cannot be observed from outside.
  if (process.platform === 'linux') {
    test('the log writes its files directly to the disk, in a new log and in a reopened one', async () => {
      const root = await temporaryDirectory()
      for (const create of [true, false]) {
        const disk = new NodeDisk(root)
        const log = await SegmentedLog.open({ disk, directory: 'log', random: systemRandom, create })
        log.append([{ index: log.lastIndex + 1, term: 1, kind: 'noop', data: new Uint8Array(0) }])
        await log.flush({ term: 1, votedFor: null })
        const flags = await openFlagsBelow(path.join(root, 'log'))
        expect(flags).not.toHaveLength(0)
        for (const flag of flags) expect(flag & constants.O_DSYNC).toBe(constants.O_DSYNC)
        await log.close()
      }
    })
  }

  test('a path that leads out of the root is refused', async () => {
    const disk = new NodeDisk(await temporaryDirectory())
    await expect(disk.readFile('../x')).rejects.toThrow('outside')
  })

  test('an error of the operating system is passed on', async () => {
    const disk = new NodeDisk(await temporaryDirectory())
    await disk.makeDirectory('d')
    await expect(disk.open('d', { create: true })).rejects.toMatchObject({ code: 'EISDIR' })
    const file = await disk.open('f', { create: true, durableWrites: true })
    await file.close()
    await expect(file.write(0, [Buffer.from('x')])).rejects.toMatchObject({ code: 'EBADF' })
  })

  test('a full disk rejects the write with ENOSPC', async () => {
    const full = await new NodeDisk('/dev').open('full', { create: false, durableWrites: true })
    await expect(full.write(0, [Buffer.from('x')])).rejects.toMatchObject({ code: 'ENOSPC' })
    await full.close()
  })
})

/** The flags with which this process has opened files below `directory`. */
async function openFlagsBelow(directory: string): Promise<number[]> {
  const flags: number[] = []
  for (const descriptor of await readdir('/proc/self/fd')) {
    const file = await readlink(`/proc/self/fd/${descriptor}`).catch(() => '')
    if (!file.startsWith(`${directory}/`)) continue
    const info = await readFile(`/proc/self/fdinfo/${descriptor}`, 'utf8')
    flags.push(Number.parseInt(/^flags:\s*(\d+)$/m.exec(info)?.[1] ?? '', 8))
  }
  return flags
}
