// Only one process can use a data directory.
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { mkdir, mkdtemp, readdir, rm, stat, writeFile } from 'node:fs/promises'
import os from 'node:os'
import path from 'node:path'
import { Level } from 'level'
import { lockDirectory } from '../../../src/storage/directory-lock.ts'

const SOURCE = path.resolve(import.meta.dirname, '../../../src/storage/directory-lock.ts')

let home: string
let directory: string
beforeEach(async () => {
  home = await mkdtemp(path.join(os.tmpdir(), 'insi-lock-'))
  directory = path.join(home, 'node0')
})
afterEach(() => rm(home, { recursive: true, force: true }))

const expectHeldBy = (holder: string) =>
  expect(lockDirectory(directory, 'another')).rejects.toMatchObject({
    code: 'DATA_DIRECTORY_LOCKED',
    message: expect.stringContaining(`is in use by ${holder}`),
  })

test('a lock can only be held once, shows its holder, and can be acquired again after it was released', async () => {
  const first = await lockDirectory(directory, 'the first')
  await expectHeldBy('the first')
  await first.release()
  const second = await lockDirectory(directory, 'the second')
  await expectHeldBy('the second')
  await second.release()
})

test('a lock takes up no space, so that a node can start on a full disk', async () => {
  const lock = await lockDirectory(directory, 'me')
  const database = path.join(directory, 'lock')
  expect(await readdir(database)).toEqual(['LOCK'])
  expect((await stat(path.join(database, 'LOCK'))).size).toBe(0)
  await lock.release()
})

test('the directory is only accessible to its owner', async () => {
  await (await lockDirectory(directory, 'me')).release()
  expect((await stat(directory)).mode & 0o777).toBe(0o700)
})

/** Runs `work` while another process executes `script`, which has to lock the directory. Then kills that process. */
async function whileLockedBy(script: string, work: () => Promise<void>): Promise<void> {
  const program = `${script}
    console.log('locked')
    process.stdin.resume()`
  const child = spawn(process.execPath, ['--input-type=module', '-e', program], { stdio: ['pipe', 'pipe', 'inherit'] })
  const exit = once(child, 'exit')
  try {
    const [said] = (await once(child.stdout, 'data')) as [Buffer]
    expect(said.toString()).toBe('locked\n')
    await work()
  } finally {
    child.kill('SIGKILL')
    await exit
  }
}

const lockScript = (): string => `import { lockDirectory } from ${JSON.stringify(SOURCE)}
  await lockDirectory(${JSON.stringify(directory)}, 'the child')`

test('a killed process leaves no lock behind', async () => {
  await whileLockedBy(lockScript(), () => expectHeldBy('the child'))
  await (await lockDirectory(directory, 'the parent')).release()
})

test('earlier versions, which lock an empty LevelDB database, cannot use the directory at the same time', async () => {
  const database = path.join(directory, 'lock')
  await whileLockedBy(lockScript(), () =>
    expect(new Level(database).open()).rejects.toMatchObject({ cause: { code: 'LEVEL_LOCKED' } }),
  )
  const earlier = `import { Level } from ${JSON.stringify(import.meta.resolve('level'))}
    await new Level(${JSON.stringify(database)}).open()`
  await whileLockedBy(earlier, () => expectHeldBy('the child'))
  await (await lockDirectory(directory, 'the parent')).release()
})

test('a failed attempt leaves no lock behind', async () => {
  await mkdir(path.join(directory, 'lock-holder'), { recursive: true })
  await expect(lockDirectory(directory, 'first')).rejects.toMatchObject({ cause: { code: 'EISDIR' } })
  await rm(path.join(directory, 'lock-holder'), { recursive: true })
  await (await lockDirectory(directory, 'second')).release()
})

test('if a directory cannot be used, the error of the operating system is reported', async () => {
  await writeFile(directory, 'a file')
  await expect(lockDirectory(directory, 'me')).rejects.toMatchObject({
    code: 'STORAGE_FAILED',
    cause: { code: expect.stringMatching(/EEXIST|ENOTDIR/) },
  })
})
