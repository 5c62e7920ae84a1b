// A second database with the same tables, which answers reads while the first one is closed. Its tables are hard links, so they need no
// space until it compacts them. It gets no writes, and is deleted afterward.
import { copyFile, link, mkdir, readFile, rm, writeFile } from 'node:fs/promises'
import path from 'node:path'
import { missingAsUndefined } from '../../base/files.ts'
import { levelFileName } from './level-check.ts'
import { readManifest } from './manifest.ts'

export const STAND_IN_SUFFIX = '.stand-in'

export class StandInFiles {
  readonly directory: string
  readonly #original: string
  readonly #linked = new Set<number>()

  constructor(original: string) {
    this.#original = original
    this.directory = original + STAND_IN_SUFFIX
  }

  /** Does most of the work, while the original is still being written. */
  async prepare(): Promise<void> {
    await this.remove()
    await mkdir(this.directory)
    for (const number of (await readManifest(this.#original)).tables.keys())
      await this.#link(number).catch(missingAsUndefined)
  }

  /** All writes must be in tables. Rejects if a compaction has replaced one of them meanwhile. */
  async complete(): Promise<void> {
    const current = await readFile(path.join(this.#original, 'CURRENT'), 'latin1')
    await copyFile(path.join(this.#original, current.trimEnd()), path.join(this.directory, current.trimEnd()))
    await writeFile(path.join(this.directory, 'CURRENT'), current)
    for (const number of (await readManifest(this.directory)).tables.keys())
      if (!this.#linked.has(number)) await this.#link(number)
  }

  remove(): Promise<void> {
    return rm(this.directory, { recursive: true, force: true })
  }

  /** Only for tables that a manifest has named. The stand-in could reuse the number of a newer one, and overwrite it through the link. */
  async #link(number: number): Promise<void> {
    const name = levelFileName(number, 'ldb')
    await link(path.join(this.#original, name), path.join(this.directory, name))
    this.#linked.add(number)
  }
}
