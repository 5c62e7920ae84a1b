// A durable flag, which is set while a file exists.
import type { Disk } from './disk.ts'

export class FlagFile {
  readonly #disk: Disk
  readonly #name: string
  #isSet: boolean
  #isStored: boolean
  #saving: Promise<void> | undefined

  private constructor(disk: Disk, name: string, isSet: boolean) {
    this.#disk = disk
    this.#name = name
    this.#isSet = this.#isStored = isSet
  }

  static async open(disk: Disk, name: string): Promise<FlagFile> {
    return new FlagFile(disk, name, (await disk.list('')).includes(name))
  }

  get isSet(): boolean {
    return this.#isSet
  }

  /** Saves it in the background. If that fails, or the disk is still busy, the next call tries again. */
  set(isSet: boolean): void {
    this.#isSet = isSet
    if (isSet === this.#isStored || this.#saving !== undefined) return
    const saved = isSet ? this.#disk.writeFileAtomic(this.#name, Buffer.alloc(0)) : this.#disk.remove(this.#name)
    this.#saving = saved
      .then(() => void (this.#isStored = isSet))
      .catch(() => {})
      .finally(() => (this.#saving = undefined))
  }
}
