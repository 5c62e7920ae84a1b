// Polls the status of a cluster, and records each new leader and each node that is blamed for being slow.
import { setTimeout } from 'node:timers/promises'
import { SECRET, rootKey, type Target } from './targets.ts'

const [INTERVAL_MS, TIMEOUT_MS] = [250, 5_000]

interface Status {
  readonly leader: string | null
  readonly term: number
  readonly members: readonly { readonly node_id: string; readonly slow?: string | null }[]
}

export interface ClusterWatch {
  /** Times count from now on. Earlier events get negative ones. */
  readonly begin: () => void
  readonly leader: () => string | undefined
}

/** Nodes already serve requests while they are learners. */
export async function untilAllVote({ pids, privateUrl, token }: Target): Promise<void> {
  for (const signal = AbortSignal.timeout(30_000); ; await setTimeout(100)) {
    const answer = await fetch(`${privateUrl}/db/api/v1/cluster/status`, { headers: { authorization: token }, signal })
    if (((await answer.json()) as { quorum?: { active: number } }).quorum?.active === pids.length) return
  }
}

export async function watched<Result>({ nodes = [] }: Target, work: (watch: ClusterWatch) => Promise<Result>) {
  const leaders: { readonly name: string; readonly term: number; readonly atMs: number }[] = []
  const blames = new Map<string, { readonly firstMs: number; readonly lastMs: number }>()
  let [count, zeroMs, answeredMs] = [0, performance.now(), 0]
  // The nodes take turns, because any of them may be stopped. Each returns the leader's view.
  const poll = async (): Promise<boolean> => {
    const request = { headers: { authorization: rootKey(SECRET) }, signal: AbortSignal.timeout(TIMEOUT_MS) }
    const status = await fetch(`${nodes[count++ % nodes.length]?.privateUrl}/db/api/v1/cluster/status`, request)
      .then((answer) => answer.json() as Promise<Status>)
      .catch(() => null)
    if (!status?.leader) return false
    const { leader, members, term } = status
    answeredMs = performance.now()
    if (term > (leaders.at(-1)?.term ?? 0)) leaders.push({ name: leader, term, atMs: answeredMs })
    for (const { node_id: node, slow } of members) {
      const name = `${node} (${slow})`
      if (slow) blames.set(name, { firstMs: answeredMs, ...blames.get(name), lastMs: answeredMs })
    }
    return true
  }
  if (!(await poll())) throw new Error('The cluster has no leader')
  const timer = setInterval(() => void poll(), INTERVAL_MS)
  const timeOf = (atMs: number): string => `${((atMs - zeroMs) / 1_000).toFixed(1)} s`
  const watch = { begin: () => void (zeroMs = performance.now()), leader: () => leaders.at(-1)?.name }
  const result = await work(watch).finally(() => clearInterval(timer))
  const hasLeader = (await poll()) || (await poll())
  const moves = leaders
    .slice(1)
    .map(({ atMs, name, term }, at) => `${name} at ${timeOf(atMs)} (term +${term - (leaders[at]?.term ?? 0)})`)
  if (!hasLeader) moves.push('none at the end')
  const blamed = [...blames].map(
    ([name, { firstMs, lastMs }]) =>
      `${name} from ${timeOf(firstMs)}${lastMs < answeredMs ? ` to ${timeOf(lastMs)}` : ''}`,
  )
  return {
    result,
    isCalm: moves.length + blamed.length === 0,
    leader: moves.join(', ') || 'same',
    blamed: blamed.join(', ') || 'none',
  }
}
