// For CLIENT TRACKING with NOLOOP: separates a connection's own changes from all others. A change can arrive before the outcome of its
// job, so changes wait while a job runs. If in doubt, a change counts as another client's.
import { latin1Of } from '../../base/latin1.ts'
import type { HeldBytes } from '../../services/admission/memory/byte-budget.ts'
import type { KeyChange } from '../../services/streams/changes/key-feed.ts'
import { databaseOfKey, nameOf } from '../../state/database-keys.ts'

/** What the outcome of a job says about its changes. */
interface Outcome {
  readonly revision: number
  readonly changed:
    readonly (Pick<KeyChange, 'revision' | 'space'> & { readonly key: Uint8Array; readonly jobCount: number })[] | null
}

const CHANGE_BYTES = 192

const idOf = ({ name, number, replacedRevision, revision, space }: Omit<KeyChange, 'event'>): string =>
  `${space} ${number} ${replacedRevision} ${revision} ${name}`

export class OwnWrites {
  readonly #held: HeldBytes
  readonly #isFeedBehind: () => boolean
  readonly #onOthers: (changes: readonly KeyChange[]) => void
  /** For each change that it has taken part in, how many of the jobs that have made it are not known to be its own. */
  readonly #otherCounts = new Map<string, number>()
  #waiting: KeyChange[] = []
  #runningCount = 0
  #hasEnded = false
  /** Changes have waited since the last check. */
  #isOverdue = false

  /** `onOthers` gets the changes that have waited, and are not its own. */
  constructor(held: HeldBytes, isFeedBehind: () => boolean, onOthers: (changes: readonly KeyChange[]) => void) {
    this.#held = held
    this.#isFeedBehind = isFeedBehind
    this.#onOthers = onOthers
  }

  /** Call this when a job is sent. */
  readonly expect = (running: Promise<Outcome>): void => {
    if (this.#runningCount === 0 && !this.#isFeedBehind()) this.#forget()
    this.#runningCount += 1
    const onEnd = (): void => {
      this.#runningCount -= 1
      if (this.#runningCount === 0) this.#release()
    }
    running.then((outcome) => {
      if (!this.#hasEnded) this.#add(outcome)
      onEnd()
    }, onEnd)
  }

  /** Returns false if the client has to be told now. */
  takes(change: KeyChange): boolean {
    if (this.#runningCount === 0) return this.#isOwn(change)
    if (!this.#held.add(CHANGE_BYTES + change.name.length)) return false
    this.#waiting.push(change)
    return true
  }

  /** Call this regularly. A slow job must not delay changes for long. */
  check(): void {
    if (this.#isOverdue) this.#release()
    this.#isOverdue = this.#waiting.length > 0
  }

  end(): void {
    this.#hasEnded = true
    this.#forget()
  }

  #forget(): void {
    this.#otherCounts.clear()
    this.#release()
    this.#held.release()
  }

  #add({ changed, revision }: Outcome): void {
    for (const { jobCount, key, revision: replacedRevision, space } of changed ?? []) {
      const id = idOf({ ...databaseOfKey(space, key), name: latin1Of(nameOf(key)), revision, replacedRevision })
      const count = this.#otherCounts.get(id)
      if (count !== undefined || this.#held.add(CHANGE_BYTES + id.length))
        this.#otherCounts.set(id, (count ?? jobCount) - 1)
    }
  }

  #isOwn(change: KeyChange): boolean {
    return this.#otherCounts.get(idOf(change)) === 0
  }

  #release(): void {
    const waiting = this.#waiting
    this.#waiting = []
    this.#isOverdue = false
    for (const { name } of waiting) this.#held.force(-CHANGE_BYTES - name.length)
    const others = waiting.filter((one) => !this.#isOwn(one))
    if (others.length > 0) this.#onOthers(others)
  }
}
