// Brings data to another node that is too large for one message. The receiver fetches it in pieces, so other messages pass in between.
import { piecesOf } from '../base/chunks.ts'
import { delay } from '../base/clock.ts'
import type { Clock, Timer } from '../base/clock.ts'
import type { Random } from '../base/random.ts'
import type { PeerChannel } from './replicator.ts'
import type { ServiceRequestOf, ServiceResponseTo } from './service-messages.ts'

const PIECE_BYTES = 512 * 1024
const ID_COUNT = 2 ** 47
const PIECE_MS_MAX = 2_000
const ATTEMPTS_MAX = 3
const RETRY_MS = 50

interface Offer {
  readonly pieces: readonly Buffer[]
  /** Undefined unless it was offered as one buffer. */
  readonly whole: Buffer | undefined
  readonly sizeBytes: number
  readonly onRead: () => void
  readonly end: (hasArrived: boolean) => void
}

interface ParcelsDeps {
  readonly clock: Clock
  readonly random: Random
  readonly replicator: { readonly channel: PeerChannel }
}

export class Parcels {
  readonly #deps: ParcelsDeps
  readonly #offers = new Map<number, Offer>()

  constructor(deps: ParcelsDeps) {
    this.#deps = deps
    deps.replicator.channel.respond('parcel', (request) => this.#answer(request))
  }

  /** Keeps the data until it is confirmed, or has not been read for `idleMsMax`. `ended` resolves with true in the first case. */
  offer(data: readonly Buffer[], idleMsMax: number): { readonly id: number; readonly ended: Promise<boolean> } {
    const { clock, random } = this.#deps
    const id = 1 + random.int(ID_COUNT)
    const { promise: ended, resolve } = Promise.withResolvers<boolean>()
    let timer: Timer | undefined
    const end = (hasArrived: boolean): void => {
      timer?.cancel()
      this.#offers.delete(id)
      resolve(hasArrived)
    }
    const onRead = (): void => {
      timer?.cancel()
      timer = clock.after(idleMsMax, () => end(false), { unref: true })
    }
    onRead()
    const sizeBytes = data.reduce((sum, { length }) => sum + length, 0)
    const [pieces, whole] = [data.flatMap((one) => piecesOf(one, PIECE_BYTES)), data.length === 1 ? data[0] : undefined]
    this.#offers.set(id, { pieces, whole, sizeBytes, onRead, end })
    return { id, ended }
  }

  /** `address` is null for this node. Resolves with null if the node or the parcel is gone. */
  async fetch(address: string | null, id: number): Promise<Buffer | null> {
    const whole = address === null ? this.#offers.get(id)?.whole : undefined
    if (whole !== undefined) return whole
    let data: Buffer | undefined
    for (let [number, at] = [0, 0]; data === undefined || at < data.length; number += 1) {
      const answer = await this.#ask(address, { type: 'parcel', id, number })
      if (!answer?.piece) return null
      data ??= Buffer.allocUnsafeSlow(answer.sizeBytes)
      data.set(answer.piece, at)
      at += answer.piece.length
    }
    return data
  }

  /** Says that a parcel is no longer needed. */
  confirm(address: string | null, id: number): void {
    void this.#ask(address, { type: 'parcel', id, number: null })
  }

  async #ask(address: string | null, request: ServiceRequestOf<'parcel'>): Promise<ServiceResponseTo<'parcel'> | null> {
    const { clock, replicator } = this.#deps
    const { channel } = replicator
    if (address === null) return new Promise((resolve) => channel.schedule(() => resolve(this.#answer(request))))
    for (let count = 1; ; count += 1) {
      const answer = await channel.ask(address, request, PIECE_MS_MAX)
      if (answer !== null || count === ATTEMPTS_MAX) return answer
      await delay(clock, RETRY_MS)
    }
  }

  #answer({ id, number }: ServiceRequestOf<'parcel'>): ServiceResponseTo<'parcel'> {
    const offer = this.#offers.get(id)
    if (number === null) offer?.end(true)
    else offer?.onRead()
    return { type: 'parcel', piece: offer?.pieces[number ?? -1] ?? null, sizeBytes: offer?.sizeBytes ?? 0 }
  }
}
