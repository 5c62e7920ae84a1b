// `npm run bench -- --scaling`: the processor time that each of three nodes needs per request, depending on which node receives it. It shows
// how throughput grows if every node has its own processors.
import { load, writeAllKeys, type LoadRequest } from './load.ts'
import { asTenant, cpuMs, startInsi } from './targets.ts'

const CONNECTIONS = 64
const WARM_UP_SECONDS = 5

/** `requestsFor` returns the same requests as `--http`. Prints a table. See docs/reference/PERFORMANCE.md. */
export async function measureScaling(
  requestsFor: (url: string, token: string) => Record<'set' | 'get', LoadRequest>,
  seconds: number,
): Promise<void> {
  const { nodes = [], stop, token, url } = await asTenant(await startInsi(3))
  try {
    await writeAllKeys(requestsFor(url, token).set)
    console.log(
      '| operation | sent to | requests/s | leader µs | follower µs | other follower µs |\n|---|---|---|---|---|---|',
    )
    for (const operation of ['set', 'get'] as const) {
      for (const [at, name] of ['the leader', 'a follower'].entries()) {
        const request = requestsFor(nodes[at]?.url ?? '', token)[operation]
        await load(request, CONNECTIONS, WARM_UP_SECONDS)
        const before = nodes.map(({ pid }) => cpuMs(pid))
        const { requestsPerSecond } = await load(request, CONNECTIONS, seconds)
        const usedUs = nodes.map(({ pid }, node) => {
          return ((cpuMs(pid) - (before[node] ?? 0)) * 1_000) / (requestsPerSecond * seconds)
        })
        const cells = [operation, name, Math.round(requestsPerSecond), ...usedUs.map((us) => us.toFixed(0))]
        console.log(`| ${cells.join(' | ')} |`)
      }
    }
  } finally {
    await stop()
  }
}
