// Uploads that span several requests, so that clients can resume them. The content is on the node that received it. Another node can
// continue the upload from there or turn it into a blob.
//
// A file must not belong to two blobs. Once a request has sent the command that turns the content into a blob, no other request can use it
// unless that command is rejected.
//
// A client may start again with the same ID and another file. Bytes that arrive twice are therefore compared, and a difference ends the upload.
import { createHash } from 'node:crypto'
import type { Timer } from '../../base/clock.ts'
import { InsiError } from '../../base/errors.ts'
import { kept as keptBytes, keptText } from '../../base/kept-bytes.ts'
import { ERRORS, insiError, isErrorCode } from '../../contract/errors.ts'
import {
  BLOB_PIECE_TIMEOUT_MS,
  BLOB_READ_BYTES,
  BLOB_SILENCE_MS_MAX,
  IDEMPOTENCY_WINDOW_MS,
  PAGES_PER_TENANT_MAX,
  WAITING_REQUESTS_PER_TENANT_MAX,
} from '../../contract/limits.ts'
import type { ReadyContent, ServiceResponseTo, UnfinishedUpload } from '../../peers/service-messages.ts'
import type { TenantId } from '../../state/commands/commands.ts'
import { requireUpload } from '../access/grants.ts'
import type { Caller } from '../requests/caller.ts'
import { isRepeated } from '../requests/idempotency.ts'
import { KeyedSemaphore } from '../requests/keyed-semaphore.ts'
import { FIND_TIMEOUT_MS, PartRelay } from './part-relay.ts'
import { tooManyTransfers } from './transfers.ts'
import { isRepeatedUpload, NO_CONTENT, putBlob, Upload } from './upload.ts'
import type { BlobDeps, KeptUpload, UploadTarget } from './upload.ts'
import { withWholePart } from './whole-part.ts'

/** How long a node keeps an upload that was interrupted. */
export const STAGED_UPLOAD_MS_MAX = 15 * 60 * 1000

/** A request with the part of a file that starts at `offset`. */
export interface FilePart {
  /** Chosen by the client. */
  readonly upload: string
  readonly offset: number
  /** Of the whole file. */
  readonly size: number
  /** Of this part. Default: the rest of the file. */
  readonly lengthBytes?: number
  /** The media type of the file. Guessed if it is empty. */
  readonly contentType: string
  /** See UploadTarget. */
  readonly headers?: string
  readonly target: Pick<UploadTarget, 'expected' | 'key'>
  readonly chunks: AsyncIterable<Buffer>
  /** `chunks` throws at its end if the part is damaged, so none of it can be used earlier. */
  readonly isChecked?: boolean
  /** Ends the request. */
  readonly interrupt: () => void
}

/** What the next process needs to know about an upload. */
interface Kept extends KeptUpload, Pick<Staged, 'contentType' | 'id' | 'sizeBytes'> {
  /** In base64. */
  readonly key: string
  /** Absent in earlier releases. */
  readonly headers?: string
  readonly repeatedBytes?: number | null
  readonly caller: Pick<Caller, 'tenantId' | 'keyUuid' | 'kind' | 'presentedKeyUuid' | 'scope'>
}

interface Staged {
  readonly id: string
  /** Whoever sent the first part. */
  readonly caller: Caller
  readonly upload: Upload
  readonly contentType: string
  readonly headers: string
  readonly key: Buffer
  /** Of the whole file. That of a stream grows with each part. */
  sizeBytes: number
  /**
   * How far a client has come that has started again. It is told only this much, so that it skips no bytes that could be those of another
   * file. Null otherwise.
   */
  repeatedBytes: number | null
  /** Ends the request that is sending a part. */
  interrupt: () => void
  /** The latest operation on the content. */
  work: Promise<unknown>
  timer: Timer | undefined
  /** Monotonic time at which the last request ended. Infinity during a request. */
  idleSinceMs: number
  /** The request that uses the content. Null if none does, or if it was rejected. */
  commitId: string | null
}

/** A piece from another node has no target, because that node has checked it. */
type Addition = Pick<FilePart, 'chunks' | 'interrupt' | 'offset' | 'size' | 'upload'> &
  Partial<Pick<FilePart, 'target'>> & {
    /** Another node has earlier bytes, which should be copied first. */
    readonly takesOver?: boolean
  }

type Found = ServiceResponseTo<'upload-find'> & { readonly address: string }

/** A function that is created for a request would keep that in memory. */
const doNothing = (): void => {}

export class StagedUploads {
  readonly #deps: BlobDeps
  readonly #relay: PartRelay
  readonly #staged = new Map<string, Staged>()
  /** A list can take up several MiB. */
  readonly #lists = new KeyedSemaphore({
    runningMax: PAGES_PER_TENANT_MAX,
    waitingMax: WAITING_REQUESTS_PER_TENANT_MAX,
  })

  constructor(deps: BlobDeps) {
    this.#deps = deps
    this.#relay = new PartRelay(deps)
    deps.channel.respond('upload-piece', async ({ data, tenantId, ...place }) => {
      const staged = this.#staged.get(idOf(tenantId, place.upload))
      const answer = { type: 'upload-piece', contentType: staged?.contentType ?? '', refusal: null } as const
      if (staged === undefined || data.length === 0)
        return { ...answer, receivedBytes: staged?.upload.receivedBytes ?? null }
      const piece = { ...place, chunks: copyOf(data), interrupt: doNothing }
      try {
        return { ...answer, receivedBytes: await this.#add(staged, piece) }
      } catch (error) {
        const { code, details, message } = error instanceof InsiError ? error : insiError('UPLOAD_EXPIRED')
        return { ...answer, receivedBytes: null, refusal: { code, message, details: JSON.stringify(details) } }
      }
    })
    deps.channel.respond('upload-find', async ({ tenantId, isOver, upload, commitId }) => {
      const staged = this.#staged.get(idOf(tenantId, upload))
      if (staged === undefined) return { type: 'upload-find', contentId: '', receivedBytes: 0, content: null }
      const receivedBytes = await pause(staged)
      if (isOver && commitId !== null) this.#release(staged, commitId)
      else if (isOver) void this.#end(staged)
      const content = isOver || commitId === null ? null : await this.#use(staged, commitId).catch(() => null)
      return { type: 'upload-find', contentId: staged.upload.contentName, receivedBytes, content }
    })
    deps.channel.respond('uploads', ({ tenantId }) => ({ type: 'uploads', uploads: this.#unfinishedHere(tenantId) }))
    for (const kept of deps.files.kept as readonly Kept[]) this.#resume(kept)
  }

  #resume(kept: Kept): void {
    const caller = { ...kept.caller, grants: [], endsAtMs: null }
    const key = Buffer.from(kept.key, 'base64')
    const staged = this.#stage({ headers: '', ...kept, key }, caller, new Upload(this.#deps, caller, kept))
    staged.repeatedBytes = kept.repeatedBytes ?? null
    const resumed = staged.upload.resume(kept)
    staged.work = resumed
    resumed.then(
      () => staged.work === resumed && this.#expireAfter(staged, STAGED_UPLOAD_MS_MAX),
      () => void this.#end(staged),
    )
  }

  /** Lets the next process continue the uploads. Call this when no requests are left. */
  async keep(): Promise<void> {
    const kept = await Promise.all([...this.#staged.values()].map((staged) => this.#keep(staged).catch(() => null)))
    await this.#deps.files.keep(kept.filter((one) => one !== null))
  }

  async #keep(staged: Staged): Promise<Kept | null> {
    const { commitId, contentType, headers, id, key, sizeBytes, upload } = staged
    await pause(staged)
    // After a restart, the node would not know whether the command that needs the content was applied.
    if (commitId !== null || upload.receivedBytes === 0) {
      void this.#end(staged)
      return null
    }
    staged.timer?.cancel()
    this.#staged.delete(id)
    const { tenantId, keyUuid, kind, presentedKeyUuid, scope } = staged.caller
    const caller = { tenantId, keyUuid, kind, presentedKeyUuid, scope }
    const facts = { id, caller, contentType, headers, sizeBytes, repeatedBytes: staged.repeatedBytes }
    return { ...facts, key: key.toString('base64'), ...(await upload.keep()) }
  }

  /** The tenant's uploads that no request has used yet, on all nodes, in the order of their keys. */
  unfinished(tenantId: TenantId, prefix: Uint8Array = Buffer.alloc(0)): Promise<readonly UnfinishedUpload[]> {
    return this.#lists.run(tenantId, () => this.#unfinished(tenantId, prefix))
  }

  async #unfinished(tenantId: TenantId, prefix: Uint8Array): Promise<readonly UnfinishedUpload[]> {
    const { channel } = this.#deps
    const answers = await Promise.all(
      channel.otherAddresses().map((one) => channel.ask(one, { type: 'uploads', tenantId }, BLOB_PIECE_TIMEOUT_MS)),
    )
    const all = [...this.#unfinishedHere(tenantId), ...answers.flatMap((answer) => answer?.uploads ?? [])]
    // Several nodes can have parts of the same upload. The longest one counts.
    const longest = new Map(
      all.toSorted((one, other) => one.receivedBytes - other.receivedBytes).map((one) => [one.upload, one]),
    )
    return [...longest.values()]
      .filter(({ key }) => Buffer.compare(key.subarray(0, prefix.length), prefix) === 0)
      .toSorted((one, other) => Buffer.compare(one.key, other.key))
  }

  #unfinishedHere(tenantId: TenantId): readonly UnfinishedUpload[] {
    return [...this.#staged.values()]
      .filter(({ caller, commitId }) => caller.tenantId === tenantId && commitId === null)
      .map(({ id, key, sizeBytes, upload: { receivedBytes } }) => {
        return { upload: id.slice(id.indexOf(' ') + 1), key, receivedBytes, sizeBytes }
      })
  }

  /** Removes the tenant's unfinished uploads to a key, or only those with this ID. Rejects with KEY_NOT_FOUND if there are none. */
  async cancel(tenantId: TenantId, key: Buffer, id: string | null): Promise<void> {
    const canceled = (await this.unfinished(tenantId, key)).filter(
      (one) => key.equals(one.key) && (id === null || idOfClient(one) === id),
    )
    if (canceled.length === 0) throw insiError('KEY_NOT_FOUND', 'There is no such upload')
    for (const { upload } of canceled) {
      const staged = this.#staged.get(idOf(tenantId, upload))
      if (staged !== undefined) await this.#end(staged)
      await this.#tellOthers({ tenantId, upload, commitId: null })
    }
  }

  /** How much of an upload has arrived. Ends a request that is still sending, because a client only asks if it has lost its connection. */
  async receivedBytes(caller: Caller, id: string, key: Buffer): Promise<number> {
    const { tenantId } = caller
    const upload = ownUpload(caller, id, key)
    const staged = this.#staged.get(idOf(tenantId, upload))
    if (staged !== undefined) return pause(staged)
    return longestOf(await this.#askOthers(tenantId, upload, null))?.receivedBytes ?? 0
  }

  /** Rejects like append() if a file of this size could not be stored. */
  async check(caller: Caller, id: string, target: FilePart['target'], sizeBytes: number): Promise<void> {
    const staged = this.#staged.get(idOf(caller.tenantId, ownUpload(caller, id, target.key)))
    await requireRoom(staged?.upload ?? new Upload(this.#deps, caller), target, sizeBytes)
  }

  /**
   * Resolves with how much has arrived. Does not read a part that starts after that. After the last part, a majority has the file. Rejects
   * like Upload.check() and Upload.append(), or with UPLOAD_CONFLICT or OVERLOADED.
   */
  async append(caller: Caller, sent: FilePart): Promise<number> {
    const { offset, size, lengthBytes = size - offset, target } = sent
    if (sent.isChecked === true) {
      await this.check(caller, sent.upload, target, size)
      const arriving = { tenantId: caller.tenantId, key: target.key, chunks: upTo(sent.chunks, size - offset) }
      return withWholePart(this.#deps, arriving, (chunks) => this.append(caller, { ...sent, chunks, isChecked: false }))
    }
    const part = { ...sent, upload: ownUpload(caller, sent.upload, target.key) }
    const ownBytes = this.#staged.get(idOf(caller.tenantId, part.upload))?.upload.receivedBytes ?? 0
    const place = { tenantId: caller.tenantId, upload: part.upload, offset, size }
    const holder = lengthBytes > 0 && (ownBytes === 0 || offset > ownBytes) ? await this.#relay.find(place) : null
    // If another node has the earlier parts, pass this one on. Copy them here instead only if they are smaller than this part, and this
    // node has none of them yet.
    if (holder !== null && (lengthBytes <= holder.receivedBytes || ownBytes > 0))
      return this.#passOn(caller, sent, holder)
    const staged = this.#staged.get(idOf(caller.tenantId, part.upload)) ?? this.#begin(caller, part)
    // The file keeps the type and the headers of its first part.
    requireUpload(caller, { key: staged.key, contentType: staged.contentType, sizeBytes: part.size })
    return this.#add(staged, { ...part, takesOver: holder !== null || offset > 0 })
  }

  async #passOn(
    caller: Caller,
    { chunks, offset, size, target, upload: id }: FilePart,
    found: { readonly address: string; readonly contentType: string },
  ): Promise<number> {
    const own = { tenantId: caller.tenantId, upload: ownUpload(caller, id, target.key) }
    const place = { ...own, offset, size }
    requireUpload(caller, { key: target.key, contentType: found.contentType, sizeBytes: size })
    try {
      await this.check(caller, id, target, size)
      return await this.#relay.send(found.address, place, upTo(untilInterrupted(chunks), size - offset))
    } catch (error) {
      if (isFinal(error)) void this.#tellOthers({ ...own, commitId: null })
      throw error
    }
  }

  async #add(staged: Staged, part: Addition): Promise<number> {
    const work = pause(staged).then(() => this.#receive(staged, part))
    staged.work = work
    staged.interrupt = part.interrupt
    const error = await work.then(
      () => null,
      (reason: unknown) => ({ reason }),
    )
    // All the request still has to do is respond.
    if (staged.interrupt === part.interrupt) staged.interrupt = doNothing
    if (error !== null && isFinal(error.reason)) void this.#end(staged)
    if (staged.work === work)
      this.#expireAfter(staged, staged.commitId === null ? STAGED_UPLOAD_MS_MAX : IDEMPOTENCY_WINDOW_MS)
    if (error !== null) throw error.reason
    return reportedBytesOf(staged)
  }

  /**
   * Turns an upload into a key's blob and resolves with its revision. Rejects with UPLOAD_EXPIRED unless the whole file has arrived, or
   * with BLOB_JUST_DELETED or UPLOAD_CONFLICT. If `checkHash` throws, the upload ends.
   */
  async commit(
    caller: Caller,
    id: string,
    target: FilePart['target'],
    checkHash: (sha256: Uint8Array) => void = doNothing,
  ): Promise<number> {
    const upload = ownUpload(caller, id, target.key)
    const { tenantId, idempotency } = caller
    const isKnown = await isRepeatedUpload(this.#deps, caller)
    const staged = this.#staged.get(idOf(tenantId, upload))
    if (!isKnown && target.expected === 'nothing' && this.#deps.keeper.isReserved(tenantId, target.key)) {
      throw insiError('BLOB_JUST_DELETED')
    }
    // The last part may still be on its way to the disk, or the node may have just started.
    if (staged?.upload.isComplete === false) await pause(staged)
    const commitId = idempotency?.key.toString('hex') ?? this.#deps.random.uuid()
    let revision: number
    try {
      const content = isKnown ? null : await this.#contentFor(caller, upload, commitId)
      // Another token of the same API key may have sent it.
      if (content !== null) {
        requireUpload(caller, { ...content, key: target.key })
        checkHash(content.sha256)
      }
      // An earlier attempt may have been applied or may be in flight. Only the state machine can tell.
      revision = await putBlob(this.#deps, caller, { ...target, contentType: '' }, content ?? NO_CONTENT)
    } catch (error) {
      // The client can then retry, for example with `overwrite`, without resending the file.
      let released: Promise<void> | undefined
      if (isRejection(error, idempotency !== undefined)) {
        if (staged !== undefined) this.#release(staged, commitId)
        released = this.#tellOthers({ tenantId, upload, commitId })
      }
      if (error instanceof InsiError && WRONG_CONTENT.has(error.code)) {
        if (staged !== undefined) await this.#end(staged)
        await released
        await this.#tellOthers({ tenantId, upload, commitId: null })
      }
      throw await this.#withMissing(error, tenantId, upload)
    }
    if (staged !== undefined) await this.#end(staged)
    // Other nodes may have all or part of the upload.
    void this.#tellOthers({ tenantId, upload, commitId: null })
    return revision
  }

  /** If a commit has failed because a part of the file is missing, the client needs to know how much. */
  async #withMissing(error: unknown, tenantId: TenantId, upload: string): Promise<unknown> {
    if (!(error instanceof InsiError && error.code === 'UPLOAD_EXPIRED')) return error
    const found = (await this.unfinished(tenantId)).find((one) => one.upload === upload)
    if (found === undefined || found.receivedBytes >= found.sizeBytes) return error
    const { receivedBytes, sizeBytes } = found
    return insiError(
      'UPLOAD_INCOMPLETE',
      `${sizeBytes - receivedBytes} of ${sizeBytes} bytes are missing. Nothing was changed`,
    )
  }

  /** Null if no node has the whole content, or if another request has used it. */
  async #contentFor(caller: Caller, upload: string, commitId: string): Promise<ReadyContent | null> {
    const staged = this.#staged.get(idOf(caller.tenantId, upload))
    // Another node may have continued this node's upload.
    const isHere = staged?.upload.isComplete === true
    const answers = await (isHere
      ? this.#askOthers(caller.tenantId, upload, null, FIND_TIMEOUT_MS)
      : this.#askOthers(caller.tenantId, upload, commitId))
    const found = answers.find((one) => one?.content) ?? undefined
    const content = found === undefined && staged !== undefined ? await this.#use(staged, commitId) : found?.content
    if (!content && !isHere && answers.includes(null)) await this.#requireResult(caller)
    if (!content) return null
    const own = staged && { address: null, contentId: '', receivedBytes: staged.upload.receivedBytes }
    const [whole, others] = found === undefined ? [own, answers] : [found, [own, ...answers]]
    // Nodes that could not reach each other may have received the beginnings of different files.
    for (const other of others) {
      if (!whole || !other || other === whole || other.receivedBytes === 0) continue
      if (other.receivedBytes > content.sizeBytes) throw insiError('UPLOAD_CONFLICT')
      const [one, two] = await Promise.all([whole, other].map((at) => this.#hashOf(at, other.receivedBytes, staged)))
      // A node that has given its bytes to the other one removes them in the meantime.
      if (one !== null && two !== null && one !== two) throw insiError('UPLOAD_CONFLICT')
    }
    return content
  }

  /** The SHA-256 of the first bytes that a node has of an upload. Null if they cannot be read. */
  async #hashOf(
    { address, contentId }: { readonly address: string | null; readonly contentId: string },
    end: number,
    own: Staged | undefined,
  ): Promise<string | null> {
    const hash = createHash('sha256')
    try {
      if (address !== null)
        for await (const piece of this.#deps.exchange.read(contentId, [address], { end })) hash.update(piece)
      else
        for (let at = 0; at < end; at += BLOB_READ_BYTES) {
          const piece = await own?.upload.read(at, Math.min(BLOB_READ_BYTES, end - at))
          if (!piece) return null
          hash.update(piece)
        }
    } catch {
      return null
    }
    return hash.digest('hex')
  }

  /** A node that does not respond may have the content. Rejects with BLOB_UNAVAILABLE unless the request's result is already known. */
  async #requireResult(caller: Caller): Promise<void> {
    await this.#deps.readGate.enter(caller, 'linearizable')
    if (!isRepeated(caller, this.#deps.reader)) throw insiError('BLOB_UNAVAILABLE')
  }

  #begin(caller: Caller, { contentType, headers = '', size: sizeBytes, target: { key }, upload }: FilePart): Staged {
    const { tenantId } = caller
    const all = [...this.#staged.values()]
    const own = all.filter((one) => one.caller.tenantId === tenantId)
    const { countMax } = this.#deps.transfers
    const [ownCrowd, crowd] = [crowdAmong(own, countMax), crowdAmong(all, Math.floor(NODE_FACTOR * countMax))]
    if (ownCrowd !== null) this.#makeRoom(ownCrowd, 'presentedKeyUuid')
    else if (crowd !== null) this.#makeRoom(crowd, 'tenantId')
    const id = idOf(tenantId, upload)
    return this.#stage({ id, contentType, headers, key, sizeBytes }, caller, new Upload(this.#deps, caller))
  }

  #stage(
    { contentType, headers, id, key, sizeBytes }: Pick<Staged, 'contentType' | 'headers' | 'id' | 'key' | 'sizeBytes'>,
    caller: Caller,
    upload: Upload,
  ): Staged {
    const staged: Staged = {
      id: keptText(id),
      caller,
      upload,
      contentType: keptText(contentType),
      headers: keptText(headers),
      key: keptBytes(key),
      sizeBytes,
      repeatedBytes: null,
      interrupt: doNothing,
      work: Promise.resolve(),
      timer: undefined,
      idleSinceMs: Number.POSITIVE_INFINITY,
      commitId: null,
    }
    this.#staged.set(staged.id, staged)
    return staged
  }

  /** Ends the upload that has been idle longest, from the owner with the most uploads. Throws OVERLOADED if none is idle. */
  #makeRoom(among: readonly Staged[], owner: 'tenantId' | 'presentedKeyUuid'): void {
    const latestMs = this.#deps.clock.monotonicMs() - BLOB_SILENCE_MS_MAX
    const byOwner = Map.groupBy(among, ({ caller }) => caller[owner])
    const countOf = ({ caller }: Staged): number => byOwner.get(caller[owner])?.length ?? 0
    const [oldest] = among
      .filter(({ commitId, idleSinceMs }) => commitId === null && idleSinceMs <= latestMs)
      .toSorted((one, other) => countOf(other) - countOf(one) || one.idleSinceMs - other.idleSinceMs)
    if (oldest === undefined) throw tooManyTransfers()
    void this.#end(oldest)
  }

  async #receive(staged: Staged, { chunks, offset, size, takesOver, target, upload: id }: Addition): Promise<void> {
    const { caller, upload } = staged
    const { transfers } = this.#deps
    if (this.#staged.get(staged.id) !== staged) throw insiError('UPLOAD_EXPIRED')
    staged.timer?.cancel()
    staged.idleSinceMs = Number.POSITIVE_INFINITY
    // The key of an upload that is being committed may already have its file.
    if (target !== undefined && staged.commitId === null) await requireRoom(upload, target, size)
    if (takesOver === true && upload.receivedBytes === 0) await this.#takeOver(caller.tenantId, id, upload)
    if (!upload.isComplete) staged.sizeBytes = Math.max(staged.sizeBytes, size)
    const knownBytes = upload.receivedBytes
    if (offset > knownBytes) return
    let end = offset
    async function* newBytes(): AsyncGenerator<Buffer> {
      for await (const chunk of upTo(untilInterrupted(chunks), size - offset)) {
        const known = chunk.subarray(0, Math.max(0, knownBytes - end))
        if (known.length > 0) {
          await transfers.admit(caller.tenantId, known.length)
          if ((await upload.read(end, known.length))?.equals(known) !== true) throw insiError('UPLOAD_CONFLICT')
        }
        end += chunk.length
        if (known.length < chunk.length) yield known.length === 0 ? chunk : chunk.subarray(known.length)
      }
    }
    if (!upload.isComplete) await upload.append(newBytes())
    else if ((await newBytes().next()).done !== true) throw insiError('UPLOAD_CONFLICT')
    // The file ends here, but the earlier one was longer.
    if (end >= size && upload.receivedBytes > size) throw insiError('UPLOAD_CONFLICT')
    const isRepeating = offset === 0 || staged.repeatedBytes !== null
    staged.repeatedBytes = isRepeating && end < knownBytes ? end : null
    // If the other node had everything, any part completes the file. A late repeat of a stream's part has an outdated size.
    if (upload.isComplete || upload.receivedBytes !== size || (end < size && size < staged.sizeBytes)) return
    await upload.finish()
    await upload.copied()
  }

  /** Copies what another node has received. */
  async #takeOver(tenantId: TenantId, id: string, upload: Upload): Promise<void> {
    const found = longestOf(await this.#askOthers(tenantId, id, null))
    if (found === undefined) return
    const { address, contentId, receivedBytes } = found
    await upload.append(untilInterrupted(this.#deps.exchange.read(contentId, [address], { end: receivedBytes })))
    if (upload.receivedBytes === receivedBytes)
      void this.#tellOthers({ tenantId, upload: id, commitId: null }, [address])
  }

  /** Tells other nodes that an upload is over, so that they do not keep it until it expires. With a `commitId`, only that request is over. */
  async #tellOthers(
    over: { readonly tenantId: TenantId; readonly upload: string; readonly commitId: string | null },
    addresses = this.#deps.channel.otherAddresses(),
  ): Promise<void> {
    const request = { type: 'upload-find', ...over, isOver: true } as const
    await Promise.all(addresses.map((one) => this.#deps.channel.ask(one, request, BLOB_PIECE_TIMEOUT_MS)))
  }

  /** Lets other requests use the content, because the one with `commitId` was rejected. */
  #release(staged: Staged, commitId: string): void {
    if (staged.commitId !== commitId) return
    staged.commitId = null
    staged.upload.release()
    this.#expireAfter(staged, STAGED_UPLOAD_MS_MAX)
  }

  /** The content for the commit `commitId`. Null if it is not complete, or if another request has used it. */
  async #use(staged: Staged, commitId: string): Promise<ReadyContent | null> {
    if (staged.commitId !== null && staged.commitId !== commitId) return null
    if (!staged.upload.isComplete) return null
    // Set this before the first await, so that no other request can use the content and nothing can remove it.
    const isFirst = staged.commitId === null
    staged.commitId = commitId
    // After this time, the request can no longer be repeated.
    this.#expireAfter(staged, IDEMPOTENCY_WINDOW_MS)
    try {
      const content = await staged.upload.ready()
      if (this.#staged.get(staged.id) !== staged) return null
      return { ...content, contentType: staged.contentType || content.contentType, headers: staged.headers }
    } catch (error) {
      // The command of an earlier attempt may still need the content.
      if (isFirst) this.#release(staged, commitId)
      throw error
    }
  }

  /** What the other nodes have received. Null for those that do not respond. */
  #askOthers(
    tenantId: TenantId,
    upload: string,
    commitId: string | null,
    timeoutMs = BLOB_PIECE_TIMEOUT_MS,
  ): Promise<(Found | null)[]> {
    const { channel } = this.#deps
    const request = { type: 'upload-find', tenantId, upload, commitId, isOver: false } as const
    return Promise.all(
      channel.otherAddresses().map(async (address) => {
        const answer = await channel.ask(address, request, timeoutMs)
        return answer === null ? null : { ...answer, address }
      }),
    )
  }

  #expireAfter(staged: Staged, delayMs: number): void {
    if (this.#staged.get(staged.id) !== staged) return
    staged.timer?.cancel()
    staged.idleSinceMs = this.#deps.clock.monotonicMs()
    staged.timer = this.#deps.clock.after(delayMs, () => void this.#end(staged), { unref: true })
  }

  async #end(staged: Staged): Promise<void> {
    if (!this.#staged.delete(staged.id)) return
    staged.timer?.cancel()
    // A part that is still arriving would recreate the file.
    await pause(staged)
    await staged.upload.end()
  }
}

/** Clients learn this before they have sent everything. */
async function requireRoom(upload: Upload, target: FilePart['target'], sizeBytes: number): Promise<void> {
  await upload.check(target)
  if (!upload.isComplete) upload.expect(sizeBytes)
}

/** An upload can continue after an election, for example, but not if the key exists. */
function isFinal(error: unknown): boolean {
  if (!(error instanceof InsiError && isErrorCode(error.code))) return true
  return ERRORS[error.code].status < 500 || error.code === 'DISK_FULL'
}

/**
 * Whether the request can no longer turn the content into a blob. If it is repeatable, an earlier attempt may still be applied, unless the
 * cluster stores this error as its result.
 */
function isRejection(error: unknown, isRepeatable: boolean): boolean {
  if (!(error instanceof InsiError)) return false
  return isRepeatable ? REMEMBERED.has(error.code) : error.code !== 'OUTCOME_UNKNOWN'
}

/** The upload is not the file that the client has. */
const WRONG_CONTENT: ReadonlySet<string> = new Set(['INVALID_CHECKSUM', 'UPLOAD_CONFLICT'])

const REMEMBERED: ReadonlySet<string> = new Set([
  'BLOB_CHANGED',
  'BLOB_EXISTS',
  'DISK_LIMIT_EXCEEDED',
  'UPLOAD_EXPIRED',
])

/**
 * Null if another upload can begin. Otherwise, the uploads of which one must end first. Complete ones need no open file, so more of them
 * are allowed.
 */
function crowdAmong(uploads: readonly Staged[], unfinishedMax: number): readonly Staged[] | null {
  const unfinished = uploads.filter(({ upload }) => !upload.isComplete)
  if (unfinished.length >= unfinishedMax) return unfinished
  return uploads.length >= COMPLETE_FACTOR * unfinishedMax ? uploads : null
}

const COMPLETE_FACTOR = 4
/** All tenants together can have this many times the uploads of one. */
const NODE_FACTOR = 2

function idOf(tenantId: TenantId, upload: string): string {
  return `${tenantId} ${upload}`
}

/**
 * Includes the API key and the blob's key, because clients choose the IDs, and tokens signed with the same API key can be limited to
 * different keys.
 */
function ownUpload({ presentedKeyUuid }: Caller, upload: string, key: Buffer): string {
  return `${presentedKeyUuid} ${createHash('sha256').update(key).digest('hex')} ${upload}`
}

/** The ID that the client chose. */
export function idOfClient({ upload }: UnfinishedUpload): string {
  return upload.split(' ').slice(2).join(' ')
}

function longestOf(answers: readonly (Found | null)[]): Found | undefined {
  const found = answers.filter((one) => one !== null && one.contentId !== '') as Found[]
  return found.toSorted((one, other) => other.receivedBytes - one.receivedBytes)[0]
}

/** Ends the request that is sending a part, and resolves with how much has arrived. */
async function pause(staged: Staged): Promise<number> {
  staged.interrupt()
  await staged.work.catch(() => {})
  return reportedBytesOf(staged)
}

const reportedBytesOf = ({ repeatedBytes, upload }: Staged): number => repeatedBytes ?? upload.receivedBytes

const tooLarge = (): InsiError => insiError('INVALID_UPLOAD', 'The file is larger than `size`')

async function* upTo(chunks: AsyncIterable<Buffer>, bytesMax: number): AsyncGenerator<Buffer> {
  let sizeBytes = 0
  for await (const chunk of chunks) {
    sizeBytes += chunk.length
    if (sizeBytes > bytesMax) throw tooLarge()
    yield chunk
  }
}

/** An upload frees the buffers that it receives. */
async function* copyOf(data: Uint8Array): AsyncGenerator<Buffer> {
  yield Buffer.from(data)
}

/** What arrives before a connection is lost. */
async function* untilInterrupted(chunks: AsyncIterable<Buffer>): AsyncGenerator<Buffer> {
  try {
    yield* chunks
  } catch {
    // The client continues from here.
  }
}
