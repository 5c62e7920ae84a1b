// Sends the text of a script to a leader only once, and then its hash. The leader puts all texts back before any job of the request runs.
// If it lacks one, it runs nothing, and the sender repeats the request with all texts.
import { hash as digest } from 'node:crypto'
import type { ServiceRequestOf, ServiceResponseTo } from '../../peers/service-messages.ts'
import type { LoadedScripts } from '../../redis/nodes/loaded-scripts.ts'
import { textsIn, workFormat } from '../formats.ts'
import type { Job, Work } from '../formats.ts'

/** An `errorCode`. */
export const MISSING_TEXT = 'missing text'
/** A shorter text costs little more than its hash. */
const TEXT_BYTES_MIN = 128
const NO_TEXT = Buffer.alloc(0)

type Request = ServiceRequestOf<'jobs'>
type Answer = ServiceResponseTo<'jobs'> | null

export class SentTexts {
  /** A term has one leader, which cannot restart with another release. Each tenant has its own buffers. */
  readonly #kept = new WeakMap<Buffer, { readonly term: number; readonly hash: string }>()

  /** `jobs` are those of the request. */
  async send(request: Request, jobs: readonly Job[], ask: (request: Request) => Promise<Answer>): Promise<Answer> {
    const texts = [...new Set(jobs.flatMap(({ commands }) => commands.flatMap(({ text }) => text ?? [])))]
    if (!texts.some(isLong)) return ask(request)
    const work = workFormat.decode(Buffer.from(request.work))
    if (work.parcelId !== 0) return ask(request)
    const { term } = request
    const hashes = texts.map((text) => this.#kept.get(text)).map((kept) => (kept?.term === term ? kept.hash : ''))
    const shorter = textsIn(work.jobs).withTexts(texts.map((text, at) => (hashes[at] ? NO_TEXT : text)))
    const answer = await ask({ ...request, work: workFormat.encode({ ...work, jobs: shorter, textHashes: hashes }) })
    if (answer?.errorCode === MISSING_TEXT) for (const text of texts) this.#kept.delete(text)
    if (answer?.keepsTexts !== true) return answer
    for (const [at, text] of texts.entries())
      if (isLong(text) && !hashes[at]) this.#kept.set(text, { term, hash: digest('sha1', text) })
    return answer
  }
}

const isLong = ({ length }: Buffer): boolean => length >= TEXT_BYTES_MIN

/** For the leader. Null if a text is missing. */
export function withAllTexts(work: Work, tenantId: number, kept: LoadedScripts): Work | null {
  const { jobs, textHashes } = work
  if (textHashes === null) return work
  const { texts, withTexts } = textsIn(jobs)
  const all = texts.map((text, at) => (textHashes[at] ? kept.get(tenantId, textHashes[at]) : text))
  for (const text of texts) if (isLong(text)) kept.add(tenantId, text)
  return all.every((text) => text !== undefined) ? { ...work, jobs: withTexts(all) } : null
}
