// A token in a pod's projected volume.
import { mkdirSync, mkdtempSync, readlinkSync, renameSync, rmSync, symlinkSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import path from 'node:path'

export class ProjectedToken implements Disposable {
  readonly directory = mkdtempSync(path.join(tmpdir(), 'insi-token-'))
  readonly path = path.join(this.directory, 'token')
  readonly #link = path.join(this.directory, '..data')

  constructor(text: string) {
    mkdirSync(`${this.#link}-first`)
    symlinkSync(`${this.#link}-first`, this.#link)
    symlinkSync('..data/token', this.path)
    this.replace(text)
  }

  /** Like the kubelet, writes a new directory, swaps the link to it, and removes the old one. */
  replace(text: string): void {
    const [previous, next] = [readlinkSync(this.#link), mkdtempSync(`${this.#link}-`)]
    writeFileSync(path.join(next, 'token'), text)
    symlinkSync(next, `${this.#link}_tmp`)
    renameSync(`${this.#link}_tmp`, this.#link)
    rmSync(previous, { recursive: true })
  }

  [Symbol.dispose](): void {
    rmSync(this.directory, { recursive: true })
  }
}
