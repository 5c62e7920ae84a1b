// Creates the pictures of the dashboards in docs/pictures: `node test/observability/draw-boards.ts`. Runs a cluster with a Prometheus for a
// few minutes, and draws the results of the queries. Needs prometheus.
import { mkdir, writeFile } from 'node:fs/promises'
import path from 'node:path'
import { BOARDS } from '../../scripts/boards/boards.ts'
import { TENANTS_BOARD } from '../../scripts/boards/tenants.ts'
import bundlePrograms from '../support/bundle-programs.ts'
import { eventually } from '../support/eventually.ts'
import { BusyCluster } from './busy-cluster.ts'
import { boardPicture } from './picture/board-picture.ts'

const PICTURES = path.resolve(import.meta.dirname, '../../docs/pictures')
const CALM_SECONDS = Number(process.env['CALM_SECONDS'] ?? 100)
const STEP_SECONDS = 4
const RATE_SECONDS = 20
/** Other programs on the machine can slow the cluster down for a while. */
const CALM_TIMEOUT_MS = 600_000
const LATENCY = `histogram_quantile(0.99, sum by (le) (rate(insi_http_request_duration_seconds_bucket[${RATE_SECONDS}s])))`
const TROUBLE = `ALERTS or max_over_time(${LATENCY}[${CALM_SECONDS}s:${STEP_SECONDS}s]) > 0.1`

await bundlePrograms()
const busy = await BusyCluster.start()
try {
  await mkdir(PICTURES, { recursive: true })
  const { cluster, prometheus } = busy.scraped
  await busy.seen(RATE_SECONDS + CALM_SECONDS)
  const isCalm = async () => (await prometheus.query(TROUBLE)).length === 0 || undefined
  await eventually('the cluster is fast and has no alerts', isCalm, { timeoutMs: CALM_TIMEOUT_MS, pollMs: 2_000 })
  const healthy = busy.range(STEP_SECONDS)
  const startSeconds = healthy.endSeconds - CALM_SECONDS
  await busy.load.shrinkCache()
  await busy.load.lowerRateLimit()
  await busy.seen(CALM_SECONDS / 2)
  const withLowLimits = busy.range(STEP_SECONDS)
  for (const board of BOARDS) {
    const range = { ...(board === TENANTS_BOARD ? withLowLimits : healthy), startSeconds }
    const file = path.join(PICTURES, `${board.uid}.svg`)
    await writeFile(
      file,
      await boardPicture(board, { prometheus, nodeIds: cluster.nodeIds, range, rateSeconds: RATE_SECONDS }),
    )
    process.stdout.write(`${file}\n`)
  }
} finally {
  await busy.stop()
}
