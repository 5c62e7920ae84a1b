// Notices that this process was frozen. Its Sentinel clients may have written on other nodes since, which their old commands must not undo.
// A socket does not tell a client that has moved from one that needs no replies, so the nodes tell each other who uses Sentinel.
import { RecentMap } from '../../base/recent-map.ts'
import { WAITING_MS_MAX } from '../../contract/limits.ts'
import type { TenantId } from '../../state/commands/commands.ts'
import type { RedisDeps } from './deps.ts'
import type { ClusterQuestions } from './questions.ts'

/** The other nodes wait at least this long before they announce a switch. */
const STALL_MS = WAITING_MS_MAX
/** The time to read from each socket whether its client has left. */
export const AFTER_STALL_MS = 250
const CLIENTS_MAX = 40_000
/** A node may have missed the message, or restarted. */
const TELL_AGAIN_MS = 10_000

interface Client {
  readonly address: string
  readonly library: { readonly name: string }
  readonly owner: { readonly tenantId: TenantId } | null
  readonly startedMs: number
}

/** The same for a program's connections to a sentinel and to its master. Frameworks add their own names to that of the library. */
const programOf = ({ address, library, owner }: Client): string =>
  `${owner?.tenantId} ${address} ${/^[a-z]{0,16}/i.exec(library.name)?.[0]}`

type StallDeps = Pick<RedisDeps, 'clock' | 'replicator'>

export class Stalls {
  readonly #deps: StallDeps
  readonly #questions: ClusterQuestions
  readonly #sentinelPrograms = new RecentMap<string, true>(CLIENTS_MAX)
  readonly #toldAtMs = new RecentMap<string, number>(CLIENTS_MAX)
  /** Infinity on a node without a listener. */
  #tickMs = Number.POSITIVE_INFINITY
  #endedMs = Number.NEGATIVE_INFINITY

  constructor(deps: StallDeps, questions: ClusterQuestions) {
    this.#deps = deps
    this.#questions = questions
    questions.answer('sentinelClient', ({ details }) => {
      this.#sentinelPrograms.set((details as { readonly program: string }).program, true)
    })
  }

  /** Call this once a second. */
  tick(): void {
    this.#tickMs = this.#look()
  }

  /** Call this when a Sentinel client learns which node is its master. */
  onSentTo(client: Client, nodeId: string): void {
    const program = programOf(client)
    const nowMs = this.#deps.clock.monotonicMs()
    this.#sentinelPrograms.set(program, true)
    if (nowMs - (this.#toldAtMs.get(`${nodeId} ${program}`) ?? -Infinity) < TELL_AGAIN_MS) return
    this.#toldAtMs.set(`${nodeId} ${program}`, nowMs)
    void this.#questions.askOthers('sentinelClient', { tenantId: 0, details: { program } })
  }

  /** Whether it is a Sentinel client that was connected before a stall, which has ended within the last `lastMs`. */
  mayHaveMoved(client: Client, lastMs: number): boolean {
    return (
      this.#look() - this.#endedMs <= lastMs &&
      client.startedMs < this.#endedMs - STALL_MS / 2 &&
      this.#deps.replicator.channel.memberCount > 1 &&
      this.#sentinelPrograms.get(programOf(client)) === true
    )
  }

  /** Returns the time. After a stall, sockets can be read before timers fire, so a tick would notice it too late. */
  #look(): number {
    const nowMs = this.#deps.clock.monotonicMs()
    if (nowMs - this.#tickMs > STALL_MS) this.#endedMs = this.#tickMs = nowMs
    return nowMs
  }
}
