// Counts what an import has not copied, by reason, with a few examples.
import { escapeBytes } from '../../base/escaped-bytes.ts'

const EXAMPLES_MAX = 3
/** Keys can be long. */
const SHOWN_KEY_CHARS_MAX = 100

/** The start of a key, for messages. */
export const shortKey = (key: string | Buffer): string =>
  (typeof key === 'string' ? key : escapeBytes(key)).slice(0, SHOWN_KEY_CHARS_MAX)

export class LeftOut {
  readonly #reasons = new Map<string, { count: number; readonly examples: string[] }>()

  add(reason: string, name: string | Buffer, db = 0): void {
    const found = this.#reasons.get(reason) ?? { count: 0, examples: [] }
    found.count += 1
    if (found.count <= EXAMPLES_MAX) found.examples.push(shortKey(name) + (db === 0 ? '' : ` in database ${db}`))
    this.#reasons.set(reason, found)
  }

  get isEmpty(): boolean {
    return this.#reasons.size === 0
  }

  lines(heading: string): string[] {
    const lines = [...this.#reasons].map(([reason, { count, examples }]) => {
      const names = examples.map((name) => JSON.stringify(name)).join(', ') + (count > EXAMPLES_MAX ? ', ...' : '')
      return `  ${reason.replaceAll('_', ' ')}: ${count} (${names})`
    })
    return this.isEmpty ? [] : [heading, ...lines]
  }

  toJSON(): unknown {
    return Object.fromEntries(this.#reasons)
  }
}
