// Picks a random key without reading more than a few short pages. It extends a prefix by one random byte at a time, until few keys are left.
// That favors keys whose prefix few others share, so it starts over as often as it takes to cut their chance down to a fair one.
import type { Random } from '../../base/random.ts'
import type { IterateOptions, Lists } from '../../state/state-reader.ts'

const PAGE_KEYS = 16
/** If a prefix continues with more bytes than hexadecimal digits have, the rest is not looked up, and may have no keys. */
const KNOWN_BRANCHES_MAX = 17
/** The same goes for so few bytes, which are usually digits that all exist. */
const DIGIT_COUNT = 10
/** After either of these, the least favored key so far is good enough. */
const LISTS_MAX = 256
const DRAWS_MAX = 1_024
const LAST_BYTES = Buffer.alloc(8, 0xff)

/** The keys with a prefix: some by name, and the others by longer prefixes. */
interface Fork {
  readonly keys: readonly Buffer[]
  readonly branches: { readonly prefix: Uint8Array; fork?: Fork }[]
}

type List = (options: Pick<IterateOptions, 'after' | 'limit' | 'prefix' | 'reverse'>) => Promise<Buffer[]>

/** `count` is the number of keys with the prefix. Undefined if there is none. */
export async function pickKey(
  lists: Pick<Lists, 'listKeys'>,
  { count, prefix, ...owner }: Pick<IterateOptions, 'tenantId' | 'prefix' | 'space'> & { readonly count: number },
  random: Random,
  nowMs: number,
): Promise<Buffer | undefined> {
  let listCount = 0
  const list: List = (options) => {
    listCount += 1
    return lists.listKeys({ ...owner, offset: 0, ...options }, nowMs)
  }
  const hasTime = (): boolean => listCount < LISTS_MAX
  const root = await forkAt(list, prefix, true)
  let best: { readonly key: Buffer; readonly odds: number } | undefined
  for (let draw = 0; draw < DRAWS_MAX && (hasTime() || best === undefined); draw += 1) {
    // The chance to get here was one in this many.
    let odds = 1
    let key: Buffer | undefined
    for (let fork: Fork | undefined = root; fork !== undefined;) {
      const keys: Fork['keys'] = fork.keys
      const branches: Fork['branches'] = fork.branches
      const at: number = random.int(keys.length + branches.length || 1)
      const branch: Fork['branches'][number] | undefined = branches[at - keys.length]
      odds *= keys.length + branches.length
      key = keys[at]
      fork = branch && (branch.fork ??= await forkAt(list, branch.prefix, hasTime()))
      if (fork?.keys.length === 0 && fork.branches.length === 0) branches.splice(at - keys.length, 1)
    }
    if (key === undefined) continue
    if (random.int(count) < odds) return key
    if (odds > (best?.odds ?? 0)) best = { key, odds }
  }
  return best?.key
}

async function forkAt(list: List, prefix: Uint8Array, mayBranch: boolean): Promise<Fork> {
  const page = await list({ prefix, limit: PAGE_KEYS })
  const [first, second] = page
  if (!first || !second || page.length < PAGE_KEYS || !mayBranch) return { keys: page, branches: [] }
  const [last = first] = await list({ prefix, limit: 1, reverse: true })
  // Keys can change in the meantime.
  if (last.compare(second) <= 0) return { keys: page, branches: [] }
  const depth = last.findIndex((byte, at) => byte !== first[at])
  const high = last[depth] ?? 0
  const branches: Fork['branches'] = []
  for (let byte = first[depth] ?? second[depth] ?? 0; byte <= high;) {
    const start = Buffer.concat([last.subarray(0, depth), Buffer.of(byte)])
    branches.push({ prefix: start })
    byte += 1
    if (high - byte < DIGIT_COUNT || branches.length >= KNOWN_BRANCHES_MAX) continue
    const [next] = await list({ prefix, after: Buffer.concat([start, LAST_BYTES]), limit: 1 })
    byte = Math.max(byte, next?.[depth] ?? high)
  }
  // A key that all others begin with cannot be reached by extending the prefix.
  return { keys: first.length === depth ? [first] : [], branches }
}
