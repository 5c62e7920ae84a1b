// The variables in INSI_BACKUP_ENV_DIR, in a directory that is laid out and updated as Kubernetes does it.
import { mkdtemp, rename, rm, symlink, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import path from 'node:path'
import { backupKeys } from '../../../src/config/backup-keys.ts'

let directory: string
beforeEach(async () => {
  directory = await mkdtemp(path.join(tmpdir(), 'insi-variables-'))
  process.env['INSI_BACKUP_ENV_DIR'] = directory
})
afterEach(async () => {
  delete process.env['INSI_BACKUP_ENV_DIR']
  await rm(directory, { recursive: true })
})

async function project(variables: Record<string, string>): Promise<void> {
  const version = await mkdtemp(path.join(directory, '..version'))
  for (const [name, value] of Object.entries(variables)) {
    await writeFile(path.join(version, name), value)
    await rm(path.join(directory, name), { force: true })
    await symlink(`..data/${name}`, path.join(directory, name))
  }
  await symlink(version, path.join(directory, '..next'))
  await rename(path.join(directory, '..next'), path.join(directory, '..data'))
}

test('the file replaces the key that the process started with, and the key goes when the file does', async () => {
  process.env['INSI_BACKUP_KEY'] = 'stale'
  await project({ INSI_BACKUP_KEY: 'one\ntwo\n', INSI_OTHER: 'ignored' })
  expect(await backupKeys()).toEqual(['one', 'two'])
  expect(process.env['INSI_OTHER']).toBeUndefined()
  await project({ INSI_BACKUP_KEY: 'two' })
  expect(await backupKeys()).toEqual(['two'])
  await project({})
  expect(await backupKeys()).toEqual([])
})

test('a directory that cannot be read does not turn encryption off', async () => {
  process.env['INSI_BACKUP_ENV_DIR'] = path.join(directory, 'missing')
  await expect(backupKeys()).rejects.toThrow(/^the files in INSI_BACKUP_ENV_DIR cannot be read \(ENOENT\)\.$/)
})
