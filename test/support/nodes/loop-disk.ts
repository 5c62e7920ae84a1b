// A file system on a loop device, which a test can freeze or cut off from power. Needs root, or sudo without a password.
import { type ChildProcess, execFile, spawn } from 'node:child_process'
import { mkdir, rmdir } from 'node:fs/promises'
import { userInfo } from 'node:os'
import { promisify } from 'node:util'
import { eventually } from '../eventually.ts'

const SIZE_MIB = 256
/** Always unfreeze the disk after this time, because processes that wait for a frozen disk cannot even be killed. */
const THAW_AFTER_SECONDS = 90

/** The flags of EXT4_IOC_SHUTDOWN, by what is lost unless it was synced. With 1, the journal is written first. */
const SHUTDOWN_FLAGS = { content: 1, 'content and names': 2 }
/** Node.js has no ioctl. The check keeps it from ever shutting down a disk of the machine. */
const SHUT_DOWN = `
import array, fcntl, os, sys
file, folder, flag = sys.argv[1:]
fd = os.open(folder, os.O_RDONLY)
dev = os.fstat(fd).st_dev
backing = open('/sys/dev/block/%d:%d/loop/backing_file' % (os.major(dev), os.minor(dev))).read().strip()
if not os.path.samefile(backing, file): sys.exit(folder + ' is on another disk')
fcntl.ioctl(fd, 0x8004587D, array.array('I', [int(flag)]))`

const execute = promisify(execFile)

const { uid, gid } = userInfo()
const AS_ROOT = uid === 0 ? [] : ['sudo', '--non-interactive']
const asRoot = (...words: string[]) => execute('env', [...AS_ROOT, ...words])

export class LoopDisk {
  readonly #file: string
  readonly #folder: string
  #guard: ChildProcess | undefined

  private constructor(file: string, folder: string) {
    this.#file = file
    this.#folder = folder
  }

  /** Creates a file system in `file`, and mounts it at `folder`. */
  static async mount(file: string, folder: string, sizeMib = SIZE_MIB): Promise<LoopDisk> {
    await mkdir(folder, { recursive: true })
    await execute('truncate', ['--size', `${sizeMib}M`, file])
    await asRoot('mkfs.ext4', '-q', '-m', '0', file)
    await asRoot('mount', '-o', 'loop', file, folder)
    await asRoot('chown', '--recursive', `${uid}:${gid}`, folder)
    await execute('sync', ['--file-system', folder])
    return new LoopDisk(file, folder)
  }

  /** Drops what was not synced, and mounts the disk again. No process may be using it. */
  async cutPower(loss: keyof typeof SHUTDOWN_FLAGS): Promise<void> {
    await asRoot('python3', '-c', SHUT_DOWN, this.#file, this.#folder, String(SHUTDOWN_FLAGS[loss]))
    await this.unmount()
    // This also unmounts it in the namespaces that were created meanwhile.
    await rmdir(this.#folder)
    await eventually(
      'the disk is detached',
      async () => (await asRoot('losetup', '-j', this.#file)).stdout === '' || undefined,
    )
    await mkdir(this.#folder)
    await asRoot('mount', '-o', 'loop', this.#file, this.#folder)
  }

  async freeze(): Promise<void> {
    const command = `sleep ${THAW_AFTER_SECONDS}; ${AS_ROOT.join(' ')} fsfreeze --unfreeze "$0"`
    this.#guard = spawn('sh', ['-c', command, this.#folder], { detached: true, stdio: 'ignore' })
    this.#guard.unref()
    await asRoot('fsfreeze', '--freeze', this.#folder)
  }

  async thaw(): Promise<void> {
    const guard = this.#guard
    if (guard?.pid === undefined) return
    this.#guard = undefined
    await asRoot('fsfreeze', '--unfreeze', this.#folder)
    process.kill(-guard.pid, 'SIGKILL')
  }

  async unmount(): Promise<void> {
    await this.thaw()
    await asRoot('umount', this.#folder)
  }
}
