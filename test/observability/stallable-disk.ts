// A file system for a single node, which a test can freeze to simulate a hanging disk. Needs root, or sudo without a password.
import { type ChildProcess, execFile, spawn } from 'node:child_process'
import { mkdir } from 'node:fs/promises'
import { userInfo } from 'node:os'
import { promisify } from 'node:util'

const SIZE_MIB = 256
/** Always unfreeze the disk after this time, because processes that wait for a frozen disk cannot even be killed. */
const THAW_AFTER_SECONDS = 90

const execute = promisify(execFile)

const { uid, gid } = userInfo()
const AS_ROOT = uid === 0 ? [] : ['sudo', '--non-interactive']
const asRoot = (...words: string[]) => execute('env', [...AS_ROOT, ...words])

export class StallableDisk {
  readonly #folder: string
  #guard: ChildProcess | undefined

  private constructor(folder: string) {
    this.#folder = folder
  }

  /** Creates a file system in `file`, and mounts it at `folder`. */
  static async mount(file: string, folder: string, sizeMib = SIZE_MIB): Promise<StallableDisk> {
    await mkdir(folder, { recursive: true })
    await execute('truncate', ['--size', `${sizeMib}M`, file])
    await asRoot('mkfs.ext4', '-q', '-m', '0', file)
    await asRoot('mount', '-o', 'loop', file, folder)
    await asRoot('chown', '--recursive', `${uid}:${gid}`, folder)
    return new StallableDisk(folder)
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
