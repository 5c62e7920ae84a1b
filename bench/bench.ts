// `npm run bench`: reads the options, and starts the benchmark that they name.
import { measureApiKeys } from './api-keys.ts'
import { measureBacklog } from './backlog.ts'
import { measureBackup, measureRestore } from './backup.ts'
import { measureBlobs } from './blobs.ts'
import { measureClients } from './clients.ts'
import { compareWith } from './compare.ts'
import { insiRequests, measureHttp } from './http.ts'
import { measureOldArchive } from './old-archive.ts'
import { measureCollections } from './queue.ts'
import { measureRatios } from './ratios.ts'
import { measureDiskWrites } from './disk-writes.ts'
import { measureDistance } from './distance/distance.ts'
import { SERVERS_MAX } from './distance/simulation.ts'
import { measureEvents } from './events.ts'
import { measureFailover } from './failover.ts'
import { measureIdle } from './idle.ts'
import { measureLarge } from './large/large.ts'
import { measureLeaderTime } from './leader-time.ts'
import { measureMixed } from './mixed/mixed.ts'
import { measureMemory } from './memory.ts'
import { measureNoisy } from './noisy/noisy.ts'
import { measureRecovery } from './recovery/recovery.ts'
import { measureScaling } from './scaling.ts'
import { measureSlowNode } from './slow-node/slow-node.ts'
import { measureSteadyJobs } from './steady-jobs.ts'
import { ROOT } from './targets.ts'
import { parseCommandLine, refuseCommandLine, wholeNumber } from '../scripts/command-line.ts'

const HELP = `npm run bench -- [options]
Compares three nodes with etcd and Valkey.
  --seconds N      seconds per measurement (default 3)
  --runs N         measurements per row, of which the median is printed (default 3)
  --warm-up N      seconds of load before each row is measured, also with --http (default 8). Slow
                   rows continue until they have sent 2,500 requests for each second
  --only TEXT      measure only the rows that contain TEXT
To measure something else instead:
  --compare COMMIT processor time per operation, compared with another commit. With --only TEXT, only the rows that contain TEXT
  --quick          with --compare, fewer and shorter rounds: about ten minutes
  --distance       latency and BullMQ across simulated zones, regions and disks, compared with etcd and Valkey. Needs Linux and cc.
                   Takes --only, --runs and --warm-up. With --compare COMMIT, also measures that commit
  --mixed          sessions, counters, transactions, scripts and a queue on one shared connection with slow syncs, compared with
                   Valkey. Also pairs of loads that should cost the same. Needs Linux and cc. Takes --runs and --only 'TEXT|TEXT'
  --leader         the leader's processor time for each operation, compared with Valkey and etcd. Needs Linux and Go. Takes --runs
  --clients        10,000 clients on one node: memory for each, latency of another tenant, and their return after the leader is killed.
                   Needs Linux, and ulimit -n 20000. With --only TEXT, only the rows that contain TEXT
  --http           throughput and latency of HTTP on one node and three, compared with a bare server and etcd's gateway
  --connections N  with --http or --compare, connections of the load generator (default 64). With --recovery, the most that it
                   opens, and the clients that reconnect (default 10000)
  --collections    the cost of commands on small and large collections
  --disk           bytes written for each small commit. Needs Linux, and an idle disk for TMPDIR
  --events         event fan-out, and the memory of idle subscribers
  --keys N         values for --memory, or members for --collections (default 1000000)
  --noisy          a quiet tenant beside each kind of busy one, two busy tenants, twenty tenants, and an almost idle
                   tenant on uneven disks. Needs Linux, cc and ulimit -n 20000. Takes --seconds and --only 'TEXT|TEXT', such as
                   'slow disks: 50 kB'. With --compare COMMIT, also measures that commit
  --recovery       whether a cluster comes back after an overload, a stall or another trouble, while clients time out and retry,
                   compared with etcd and Valkey. Fails if Insi does not, for a timeout of 1 s or more. Needs Linux, cc and
                   ulimit -n 20000. Takes --only 'TEXT|TEXT', also with the whole name of any combination. --only '?' lists
                   the names
  --series         with --recovery, also print the counts of each second
  --no-peers       with --recovery, leave out etcd and Valkey
  --checkout DIR   with --recovery, --mixed or --idle, run the nodes from another checkout, which has its dependencies
  --slow-node      latency on the healthy nodes while one has a slow disk, network or processor, compared with etcd. Also the
                   harmless cases, in which the leader must stay and no node may be blamed. Needs Linux and cc. Takes
                   --only 'TEXT|TEXT', and --quick for about 30 s a row instead of 50
  --nodes N,N      with --slow-node, the sizes of the clusters (default 3,5)
  --api-keys       processor time, memory and pauses with 100, 10,000 and 100,000 API keys in a tenant. Needs Linux
  --backup         backup and restore of 300,000 values under load
  --restore        restore of an encrypted archive with 1 GiB and a million later writes
  --old-archive    requests and stalls with a day and with a month of archived log
  --blobs          uploads and downloads of 64 MB, and memory during an upload of 5 GB
  --memory         memory, speed and startup time with many values
  --large          more data than memory: cold reads, backups, joins, expiration and disk space. Needs Docker on this Linux machine,
                   and four times the largest size in TMPDIR. With --only TEXT,TEXT, only the rows that contain one of them
  --sizes GB,GB    with --large, the sizes to which the data grows (default 1,10)
  --limit-mib N    with --large, the memory of each container (default 2048)
  --keep DIR       with --large, keep the data in DIR, and use what an earlier run has left there
  --backlog N      time and peak memory to list and drain N BullMQ jobs and a tenth as many, compared with Valkey
  --steady-jobs N  resident memory of three nodes during N minutes of 400 BullMQ jobs a second
  --image NAME     with --steady-jobs, run the nodes in containers of 1 GiB. Needs Docker on this Linux machine.
                   With --large, the image whose Node.js runs this checkout (default: the base image in the Dockerfile)
  --failover       how long writes stop when the leader is killed
  --scaling        processor time of each node per request, depending on which node receives it
  --idle           processor time, traffic and memory of three nodes with little or no load, compared with etcd and Valkey. Also
                   the cost of the archiver and the health check. Needs Linux. Takes --only
Examples:
  npm run bench
  npm run bench -- --only cache --runs 1
  npm run bench -- --compare main --quick`

const options = parseCommandLine(
  {
    seconds: { type: 'string', default: '3' },
    runs: { type: 'string', default: '3' },
    connections: { type: 'string' },
    'warm-up': { type: 'string', default: '8' },
    only: { type: 'string', default: '' },
    compare: { type: 'string' },
    quick: { type: 'boolean', default: false },
    'api-keys': { type: 'boolean', default: false },
    backlog: { type: 'string' },
    'old-archive': { type: 'boolean', default: false },
    backup: { type: 'boolean', default: false },
    restore: { type: 'boolean', default: false },
    blobs: { type: 'boolean', default: false },
    clients: { type: 'boolean', default: false },
    collections: { type: 'boolean', default: false },
    disk: { type: 'boolean', default: false },
    distance: { type: 'boolean', default: false },
    http: { type: 'boolean', default: false },
    idle: { type: 'boolean', default: false },
    leader: { type: 'boolean', default: false },
    mixed: { type: 'boolean', default: false },
    memory: { type: 'boolean', default: false },
    large: { type: 'boolean', default: false },
    sizes: { type: 'string', default: '1,10' },
    'limit-mib': { type: 'string', default: '2048' },
    keep: { type: 'string' },
    'steady-jobs': { type: 'string' },
    image: { type: 'string' },
    events: { type: 'boolean', default: false },
    keys: { type: 'string', default: '1000000' },
    noisy: { type: 'boolean', default: false },
    recovery: { type: 'boolean', default: false },
    series: { type: 'boolean', default: false },
    'no-peers': { type: 'boolean', default: false },
    checkout: { type: 'string', default: ROOT },
    'slow-node': { type: 'boolean', default: false },
    nodes: { type: 'string', default: '3,5' },
    failover: { type: 'boolean', default: false },
    scaling: { type: 'boolean', default: false },
  },
  HELP,
)
const seconds = wholeNumber('seconds', options.seconds, 1, HELP)
const runCount = wholeNumber('runs', options.runs, 1, HELP)
const connectionCount = wholeNumber('connections', options.connections ?? (options.recovery ? '10000' : '64'), 1, HELP)
const warmUpSeconds = wholeNumber('warm-up', options['warm-up'], 0, HELP)

function largeSizesGB(): number[] {
  const sizes = options.sizes.split(',').map(Number)
  if (sizes.every((size) => Number.isFinite(size) && size >= 0.01)) return sizes.toSorted((one, other) => one - other)
  return refuseCommandLine(`--sizes takes numbers of at least 0.01, not '${options.sizes}'`, HELP)
}

function nodeCounts(): number[] {
  const counts = options.nodes.split(',').map((count) => wholeNumber('nodes', count, 3, HELP))
  if (counts.every((count) => count <= SERVERS_MAX)) return counts
  return refuseCommandLine(`--nodes takes numbers up to ${SERVERS_MAX}, not '${options.nodes}'`, HELP)
}

async function main(): Promise<void> {
  if (options.recovery) {
    const { checkout, only, series: hasSeries } = options
    return measureRecovery({
      checkout,
      connectionsMax: connectionCount,
      hasPeers: !options['no-peers'],
      hasSeries,
      only,
    })
  }
  if (options['slow-node'])
    return measureSlowNode({ isQuick: options.quick, nodeCounts: nodeCounts(), only: options.only })
  if (options.distance) return measureDistance({ commit: options.compare, only: options.only, runCount, warmUpSeconds })
  if (options.mixed) return measureMixed({ checkout: options.checkout, only: options.only, runCount })
  if (options.leader) return measureLeaderTime(runCount)
  if (options.noisy) return measureNoisy({ commit: options.compare, only: options.only, seconds })
  if (options.compare !== undefined)
    return compareWith(options.compare, { isQuick: options.quick, connections: connectionCount, only: options.only })
  if (options.backlog !== undefined) return measureBacklog(wholeNumber('backlog', options.backlog, 1_000, HELP))
  if (options['api-keys']) return measureApiKeys()
  if (options.backup) return measureBackup()
  if (options.restore) return measureRestore()
  if (options['old-archive']) return measureOldArchive()
  if (options.blobs) return measureBlobs(runCount)
  if (options.clients) return measureClients(options.only)
  if (options.memory) return measureMemory(wholeNumber('keys', options.keys, 1_000, HELP), insiRequests, seconds)
  if (options['steady-jobs'] !== undefined)
    return measureSteadyJobs(wholeNumber('steady-jobs', options['steady-jobs'], 1, HELP), options.image)
  if (options.collections) return measureCollections(wholeNumber('keys', options.keys, 10_000, HELP))
  if (options.disk) return measureDiskWrites()
  if (options.events) return measureEvents()
  if (options.failover) return measureFailover()
  if (options.scaling) return measureScaling(insiRequests, seconds)
  if (options.idle) return measureIdle(options.checkout, options.only)
  const { only } = options
  if (options.large) {
    const memoryMiB = wholeNumber('limit-mib', options['limit-mib'], 256, HELP)
    const { image, keep: keptFolder } = options
    return measureLarge({ image, keptFolder, memoryMiB, only, seconds, sizesGB: largeSizesGB() })
  }
  if (options.http) return measureHttp({ connectionCount, only, runCount, seconds, warmUpSeconds })
  return measureRatios({ only, runCount, seconds, warmUpSeconds })
}

await main()
