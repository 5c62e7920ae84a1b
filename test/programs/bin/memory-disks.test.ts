// The disks that `fwit-t --chaos` fills. Only the nodes see them, so they never fill a real disk.
import { execFile, spawnSync } from 'node:child_process'
import { mkdtemp, readdir, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import path from 'node:path'
import { promisify } from 'node:util'
import { must } from '../../../src/base/assert.ts'
import { MemoryDisks } from '../../../src/stress/memory-disks.ts'
import { eventually } from '../../support/eventually.ts'

const execute = promisify(execFile)
const TWO_MIB = 2 * 1024 * 1024

let directory: string
beforeEach(async () => {
  directory = await mkdtemp(path.join(tmpdir(), 'insi-disks-'))
})
afterEach(() => rm(directory, { recursive: true, force: true }))

if (spawnSync('unshare', ['--user', '--map-root-user', '--mount', 'true']).status === 0) {
  test('a full disk affects only its own node, has space again afterward, and leaves nothing behind', fillsOneDisk)
} else {
  process.stderr.write('Left out: filling a disk in memory-disks.test.ts, which needs user namespaces.\n')
  test('without user namespaces, there are no disks', async () => {
    expect(await MemoryDisks.create(directory, ['node0'])).toBeNull()
  })
}

async function fillsOneDisk(): Promise<void> {
  const disks = must(await MemoryDisks.create(directory, ['node0', 'node1']), 'the disks')
  const write = async (nodeId: string): Promise<string> => {
    const [program = '', ...words] = disks.command
    const script = 'head -c "$0" /dev/zero > "$1"'
    const file = path.join(directory, nodeId, 'file')
    return execute(program, [...words, 'sh', '-c', script, String(TWO_MIB), file]).then(
      () => 'written',
      (error: unknown) => (error as { readonly stderr: string }).stderr,
    )
  }
  await disks.fill('node0', TWO_MIB / 2)
  expect(await write('node0')).toContain('No space left on device')
  expect(await write('node1')).toBe('written')
  await disks.empty('node0')
  expect(await write('node0')).toBe('written')
  expect(await readdir(path.join(directory, 'node0'))).toEqual([])
  disks.close()
  const probe = [...disks.command.slice(1), 'true']
  await eventually('the disks are gone', () =>
    execute(must(disks.command[0], 'a program'), probe).then(
      () => undefined,
      () => true,
    ),
  )
}
