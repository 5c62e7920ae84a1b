// Admits uploads and downloads. Each gets an open file and a small buffer for as long as its client takes. They only take turns for work that
// does not depend on a client, so a slow one delays no other.
import { LimitError } from '../../base/errors.ts'
import { BLOB_TRANSFER_BYTES } from '../../contract/limits.ts'
import type { TenantId } from '../../state/commands/commands.ts'
import type { ByteBudget } from '../admission/memory/byte-budget.ts'
import type { WorkQueues } from '../admission/work-queues.ts'
import { UNITS } from '../admission/work.ts'
import type { Caller } from '../requests/caller.ts'
import { KeyedSemaphore } from '../requests/keyed-semaphore.ts'

/** Up to this many transfers get larger buffers, which are faster. */
export const FEW_TRANSFERS_MAX = 32

const BEGINNING_BYTES = 1024 * 1024

export const tooManyTransfers = (): Error =>
  new LimitError('transfers', 'OVERLOADED', 'Too many uploads or downloads are in progress')

export class Transfers {
  /** Reading the disk must leave threads for the log. */
  readonly #reading = new KeyedSemaphore({ runningMax: 8, waitingMax: Infinity })
  /** Making an upload durable on a majority of the nodes. */
  readonly storing = new KeyedSemaphore({ runningMax: FEW_TRANSFERS_MAX, waitingMax: Infinity })
  readonly #budget: ByteBudget
  readonly #queues: WorkQueues

  constructor(budget: ByteBudget, queues: WorkQueues) {
    this.#queues = queues
    this.#budget = budget
  }

  /** For one tenant, in each direction. */
  get countMax(): number {
    return Math.floor(this.#budget.accountBytesMax / BLOB_TRANSFER_BYTES)
  }

  readonly isCrowded = (): boolean => this.#budget.totalBytes > FEW_TRANSFERS_MAX * BLOB_TRANSFER_BYTES

  /** Resolves when it is the turn of a piece of a file. */
  async admit(tenantId: TenantId, sizeBytes: number): Promise<void> {
    const ticket = await this.#queues.enter(tenantId, 'file', sizeBytes * UNITS.fileByte)
    ticket.end()
  }

  /** Reads from the disk for a download that has got `doneBytes`. Small files and beginnings do not wait for the rest of large ones. */
  read<Result>(tenantId: TenantId, doneBytes: number, work: () => Promise<Result>): Promise<Result> {
    return this.#reading.run(2 * tenantId + Number(doneBytes >= BEGINNING_BYTES), work)
  }

  /** Rejects with OVERLOADED. Anyone who has a link can download, so downloads never take the place of uploads. */
  async run<Result>(caller: Caller, direction: 'upload' | 'download', work: () => Promise<Result>): Promise<Result> {
    const held = this.#budget.begin(caller, direction === 'download' ? 'lasting' : 'brief')
    if (!held.add(BLOB_TRANSFER_BYTES)) throw tooManyTransfers()
    try {
      return await work()
    } finally {
      held.release()
    }
  }
}
