// Small disks in memory for the nodes of a temporary cluster. They can be full without filling a real disk.
import { spawn } from 'node:child_process'
import type { ChildProcess } from 'node:child_process'
import { statfs } from 'node:fs/promises'
import { freemem } from 'node:os'
import path from 'node:path'
import { createInterface } from 'node:readline'
import { delay, systemClock } from '../base/clock.ts'

const MIB = 1024 * 1024
/** The disks can use this share of the free memory. */
const MEMORY_SHARE = 1 / 2
/** Smaller disks would be full without a fault. */
const SIZE_BYTES_MIN = 512 * MIB
const SIZE_BYTES_MAX = 8 * 1024 * MIB
const REFILL_INTERVAL_MS = 200

/**
 * Mounts a disk at $0/NODE for each node, and prints the path of nsenter. Then changes the size of a disk for each line that it reads, and
 * prints whether it succeeded. The disks exist as long as this shell, which ends with fwit-t.
 */
const SCRIPT = `
size=$1; shift
for node; do mkdir -p "$0/$node" && mount -t tmpfs -o "size=$size,mode=700" tmpfs "$0/$node" || exit; done
command -v nsenter || exit
while read -r node size; do mount -t tmpfs -o "remount,size=$size" tmpfs "$0/$node" && echo ok || echo failed; done`

export class MemoryDisks {
  /** The beginning of the command for a process that uses the disks. For all others, they do not exist. */
  readonly command: readonly string[]
  readonly #directory: string
  readonly #sizeBytes: number
  readonly #shell: ChildProcess
  readonly #answers: AsyncIterator<string>
  /** Functions that stop keeping a disk full. */
  readonly #stops = new Map<string, () => Promise<void>>()

  private constructor(
    command: readonly string[],
    directory: string,
    sizeBytes: number,
    shell: ChildProcess,
    answers: AsyncIterator<string>,
  ) {
    this.command = command
    this.#directory = directory
    this.#sizeBytes = sizeBytes
    this.#shell = shell
    this.#answers = answers
  }

  /** Resolves with null if this machine does not let its users mount disks, or if it has too little memory. */
  static async create(directory: string, nodeIds: readonly string[]): Promise<MemoryDisks | null> {
    const sizeBytes = Math.min(SIZE_BYTES_MAX, Math.floor((freemem() * MEMORY_SHARE) / nodeIds.length))
    if (process.platform !== 'linux' || sizeBytes < SIZE_BYTES_MIN) return null
    // In a new user namespace, every user can mount disks. Nothing outside of the namespace changes.
    const words = ['--user', '--map-root-user', '--mount', 'sh', '-c', SCRIPT, directory, String(sizeBytes), ...nodeIds]
    const shell = spawn('unshare', words, { detached: true, stdio: ['pipe', 'pipe', 'ignore'] })
    shell.on('error', () => {})
    shell.stdin.on('error', () => {})
    const answers = createInterface(shell.stdout)[Symbol.asyncIterator]()
    const nsenter = (await answers.next()).value
    if (nsenter === undefined) return null
    const command = [nsenter, `--target=${shell.pid}`, '--user', '--mount', '--preserve-credentials', '--']
    return new MemoryDisks(command, directory, sizeBytes, shell, answers)
  }

  /** Leaves only `freeBytes` on the disk of a node, even if the node deletes files. */
  async fill(nodeId: string, freeBytes: number): Promise<void> {
    const over = new AbortController()
    await this.#shrink(nodeId, freeBytes)
    const ended = this.#keepFull(nodeId, freeBytes, over.signal)
    this.#stops.set(nodeId, () => {
      over.abort()
      return ended
    })
  }

  async empty(nodeId: string): Promise<void> {
    await this.#stops.get(nodeId)?.()
    await this.#resize(nodeId, this.#sizeBytes)
  }

  close(): void {
    this.#shell.stdin?.end()
  }

  async #keepFull(nodeId: string, freeBytes: number, signal: AbortSignal): Promise<void> {
    while (!signal.aborted) {
      await this.#shrink(nodeId, freeBytes)
      await delay(systemClock, REFILL_INTERVAL_MS, signal).catch(() => {})
    }
  }

  /** Does nothing if the node writes more at the same time. */
  async #shrink(nodeId: string, freeBytes: number): Promise<void> {
    const seenByShell = `/proc/${this.#shell.pid}/root`
    const { bfree, blocks, bsize } = await statfs(path.join(seenByShell, this.#directory, nodeId))
    await this.#resize(nodeId, (blocks - bfree) * bsize + freeBytes)
  }

  async #resize(nodeId: string, sizeBytes: number): Promise<boolean> {
    this.#shell.stdin?.write(`${nodeId} ${sizeBytes}\n`)
    return (await this.#answers.next()).value === 'ok'
  }
}
