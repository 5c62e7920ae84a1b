// Runs a command for collections against an overlay. It checks each key that the command uses, and stores its changes at the end.
import { assert } from '../base/assert.ts'
import { expiryOf } from '../base/expiry.ts'
import { seededInt } from '../base/hash-mix.ts'
import { Collection, copyOf, emptyState } from '../collections/collection.ts'
import type { CollectionType } from '../contract/collection-types.ts'
import { insiError } from '../contract/errors.ts'
import type { Grant } from '../contract/grant.ts'
import { routeOf } from '../redis/commands/access.ts'
import type { AccessName } from '../redis/commands/access.ts'
import type { Call } from '../redis/commands/call.ts'
import type { Run } from '../redis/commands/command.ts'
import { applied, targetOf, updateOf } from '../redis/commands/plan.ts'
import type { PlanContext, UpdateOperation } from '../redis/commands/plan.ts'
import { RedisError, SAME_KEYS, WRONG_TYPE, checkValueSize, tooMuchToCopy } from '../redis/protocol/errors.ts'
import type { Replies } from '../redis/protocol/reply-writer.ts'
import { accessOf, requireAccess, requireKeys } from '../services/access/grants.ts'
import type { Database } from '../state/database-keys.ts'
import type { KeyEvent } from '../state/key-events.ts'
import { STRING_PIECE_BYTES } from '../state/string-pieces.ts'
import type { Content } from './effects.ts'
import type { Place } from './formats.ts'
import { runOperations, storeString, stringBytesOf, stringOf } from './operations.ts'
import type { Overlay } from './overlay.ts'

/** What a string adds to a reply besides its bytes, roughly. */
const TEXT_OVERHEAD_BYTES = 8
const NO_BYTES = Buffer.alloc(0)

export interface CallParts {
  readonly overlay: Overlay
  readonly context: PlanContext
  readonly grants: readonly Grant[]
  readonly out: Replies
  readonly seed: number
  readonly replyBytesMax: number
  /** Returns whether the caller writes the rest of the reply later. It then also has to limit its size. */
  readonly putOff?: ((rest: RestOfReply) => boolean) | undefined
}

/** The members that a read has not looked at yet. */
export interface RestOfReply {
  readonly memberCount: number
  /** Of their pages, roughly. */
  readonly sizeBytes: number
  /** Writes the next one. False if there is none. */
  readonly step: () => boolean
}

interface Opened {
  readonly key: Buffer
  readonly type: CollectionType
  readonly collection: Collection
  readonly expiresAtMs: number
}

export class CollectionCall implements Call {
  readonly out: Replies
  readonly nowMs: number
  readonly clockAheadMs: number
  readonly valueBytesMax: number
  readonly #parts: CallParts
  readonly #opened = new Map<string, Opened>()
  /** The keys that have been counted as reads. Null for a command that writes. */
  #counted: Set<string> | null = null
  /** For all kinds of access that the command has asked for. */
  #grants: readonly Grant[] = []
  /** Those that have been checked against #grants. */
  readonly #checkedKeys: Buffer[] = []
  readonly #notices: { readonly event: KeyEvent; readonly name: string }[] = []
  #randomCount = 0
  #replyBytes = 0
  #replyBytesMax: number
  /** Of a member or piece of the last key, in its pages. 0 if it has none. */
  #memberBytes = 0

  constructor(parts: CallParts) {
    this.#parts = parts
    this.#replyBytesMax = parts.replyBytesMax
    this.out = parts.out
    this.nowMs = parts.context.nowMs()
    this.clockAheadMs = parts.context.clockAheadMs
    this.valueBytesMax = parts.context.valueBytesMax
  }

  /** `texts` do not include the command's name. */
  run(access: AccessName, run: Run, texts: readonly string[]): void {
    const { context, overlay } = this.#parts
    this.require(access)
    if (access === 'get') this.#counted = new Set()
    for (const { length } of texts) checkValueSize(length, context.valueBytesMax)
    run(this, texts)
    if (overlay.batch.notifyBits !== 0) this.#report()
    for (const { collection, expiresAtMs, key } of this.#opened.values()) {
      const { state } = collection
      if (state) overlay.storeChecked(context.space, key, { payload: NO_BYTES, expiresAtMs, collection: state })
      else if (state === null && overlay.exists(context.space, key)) overlay.delete(context.space, key)
    }
  }

  /** Call this before the collections are stored. */
  #report(): void {
    const { context, overlay } = this.#parts
    const unreported = new Set(this.#opened.keys())
    const placeOf = (name: string): Place => ({ space: context.space, key: this.#keyOf(name) })
    const reportIfGone = (name: string): void => {
      if (this.#opened.get(name)?.collection.state === null && this.typeOf(name) !== 'none')
        overlay.notify(placeOf(name), 'del')
    }
    const lastNotices = new Map(this.#notices.map((one) => [one.name, one]))
    for (const notice of this.#notices) {
      const { event, name } = notice
      if (unreported.delete(name)) overlay.notifyIfNew(placeOf(name))
      overlay.notify(placeOf(name), event)
      if (lastNotices.get(name) === notice) reportIfGone(name)
    }
    unreported.forEach(reportIfGone)
  }

  notify(event: KeyEvent, name = '', count = 1): number {
    if (count > 0 && this.#parts.overlay.batch.notifyBits !== 0) this.#notices.push({ event, name })
    return count
  }

  require(name: AccessName): void {
    if (this.#parts.grants.length === 0) return
    const access = requireAccess(this.#parts, routeOf(name, this.#parts.context.space))
    for (const key of this.#checkedKeys) requireKeys(access, key)
    this.#grants = [...this.#grants, ...access.grants]
  }

  random(count: number): number {
    this.#randomCount += 1
    return seededInt(this.#parts.seed, this.#randomCount, count)
  }

  spend(memberCount: number): void {
    this.#parts.overlay.onVisit(memberCount)
  }

  open(name: string, type: CollectionType): Collection {
    const known = this.#opened.get(name)
    if (known?.type === type) return known.collection
    const key = this.#keyOf(name)
    const content = this.#contentOf(key)
    if (content !== undefined && content.collection?.type !== type) throw new RedisError(WRONG_TYPE)
    return this.#add(name, key, type, content)
  }

  replace(name: string, type: CollectionType): Collection {
    const collection = this.#add(name, this.#keyOf(name), type, undefined)
    collection.clear()
    return collection
  }

  typeOf(name: string): CollectionType | 'string' | 'none' {
    const content = this.#contentOf(this.#keyOf(name))
    return content === undefined ? 'none' : (content.collection?.type ?? 'string')
  }

  string(name: string, start?: number, end?: number): Buffer | undefined {
    const content = this.#stringAt(name)
    return content && stringOf(this.#parts.overlay, this.#parts.context.space, content, start, end)
  }

  lengthOf(name: string): number | undefined {
    const content = this.#stringAt(name)
    return content && stringBytesOf(content)
  }

  #stringAt(name: string): Content | undefined {
    const content = this.#contentOf(this.#keyOf(name))
    if ((content?.collection?.type ?? 'string') !== 'string') throw new RedisError(WRONG_TYPE)
    this.#memberBytes = content?.draft === undefined ? 0 : STRING_PIECE_BYTES
    return content
  }

  setString(name: string, payload: Buffer | null, event: KeyEvent = 'set'): void {
    const { context, overlay } = this.#parts
    const [key, { space }] = [this.#keyOf(name), context]
    checkValueSize(payload?.length ?? 0, context.valueBytesMax)
    const kept = event === 'set' ? undefined : this.#contentOf(key)
    if (payload !== null) storeString(overlay, { key, space }, payload, kept?.expiresAtMs ?? this.#standardExpiry)
    else if (overlay.exists(space, key)) overlay.delete(space, key)
    else return
    overlay.notify({ key, space }, payload === null ? 'del' : event)
  }

  setExpiring(...[name, value, given]: Parameters<Call['setExpiring']>): void {
    const { context, overlay } = this.#parts
    const expiry = given ?? { type: 'after', ms: context.standardTtlMs }
    applied(
      runOperations(overlay, [updateOf(this.#keyOf(name), context, { change: { type: 'set', value }, expiry })])[0],
    )
  }

  setBits(name: string, offset: number, value: Buffer): void {
    const { context, overlay } = this.#parts
    const splice = updateOf(this.#keyOf(name), context, { change: { type: 'splice', offset, value } })
    const operation: UpdateOperation = { ...splice, events: [] }
    applied(runOperations(overlay, [operation])[0])
  }

  copy(...[source, target, { isReplaced, number }]: Parameters<Call['copy']>): boolean {
    const { context, overlay } = this.#parts
    const [from, to] = [this.#keyOf(source), this.#keyOf(target, targetOf(number ?? context.number, context))]
    if (from.equals(to)) throw new RedisError(SAME_KEYS)
    const content = this.#contentOf(from)
    if (content === undefined || (!isReplaced && overlay.exists(context.space, to))) return false
    // Before the pages are copied.
    overlay.requireSize({ space: context.space, key: to }, content)
    const collection = content.collection && copyOf(content.collection, overlay.pagesOf(context.space))
    overlay.store(context.space, to, { ...content, ...(collection && { payload: NO_BYTES, collection }) })
    for (const event of ['new', 'copy_to'] as const) overlay.notify({ space: context.space, key: to }, event)
    return true
  }

  cursorAt(key: string): number {
    const { context, overlay } = this.#parts
    return overlay.ask({ type: 'cursor', space: context.space, key: Buffer.from(key, 'latin1') }).cursor
  }

  keyAt(cursor: number): string {
    return this.#parts.overlay
      .ask({ type: 'member', cursor: Math.min(cursor, Number.MAX_SAFE_INTEGER) })
      .key.toString('latin1')
  }

  text(text: string | undefined): void {
    this.#replyBytes += TEXT_OVERHEAD_BYTES + (text?.length ?? 0)
    if (this.#replyBytes > this.#replyBytesMax) throw tooMuchToCopy(this.#replyBytes, this.#replyBytesMax)
    if (text === undefined) this.out.null()
    else this.out.text(text)
  }

  texts(texts: readonly (string | undefined)[]): void {
    this.out.array(texts.length)
    for (const text of texts) this.text(text)
  }

  each<Member>(memberCount: number, members: Iterable<Member>, write: (member: Member) => void): void {
    const iterator = members[Symbol.iterator]()
    const step = (): boolean => {
      const next = iterator.next()
      if (next.done !== true) write(next.value)
      return next.done !== true
    }
    const sizeBytes = memberCount * this.#memberBytes
    if (this.#parts.putOff?.({ memberCount, sizeBytes, step }) === true) this.#replyBytesMax = Infinity
    else while (step());
  }

  get #standardExpiry(): number {
    return expiryOf(this.#parts.context.standardTtlMs, this.nowMs)
  }

  #add(name: string, key: Buffer, type: CollectionType, content: Content | undefined): Collection {
    const { context, overlay } = this.#parts
    const state = content?.collection
    const onMember = overlay.sizeGuard?.onMemberOf({ space: context.space, key }, type)
    const pages = overlay.pagesOf(context.space)
    const collection = new Collection(state ?? emptyState(type), state !== undefined, pages, onMember)
    this.#memberBytes = collection.memberBytes
    const opened = { key, type, collection, expiresAtMs: content?.expiresAtMs ?? this.#standardExpiry }
    // SORT can read the key that it is replacing.
    if (content === undefined || !this.#opened.has(name)) this.#opened.set(name, opened)
    return collection
  }

  #keyOf(name: string, database: Database = this.#parts.context): Buffer {
    const key = this.#parts.overlay.keys.keyOf(name, database)
    if (this.#parts.grants.length === 0) return key
    assert(this.#grants.length > 0, 'access is checked before keys')
    requireKeys(accessOf({ grants: this.#grants }), key)
    this.#checkedKeys.push(key)
    return key
  }

  #contentOf(key: Buffer): Content | undefined {
    const { context, overlay } = this.#parts
    const content = overlay.contentOf(context.space, key)
    if (content === 'lost') throw insiError('VALUE_LOST')
    const id = overlay.keys.idOf(context.space, key)
    if (this.#counted?.has(id) === false) {
      this.#counted.add(id)
      overlay.noteRead(context.space, content !== undefined)
    }
    return content
  }
}
