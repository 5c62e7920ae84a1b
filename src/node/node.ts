// Creates and connects all components of a node, and closes them in reverse order. The order is important:
//   lock       prevents other processes from using the data directory
//   reserve    frees the space that a node needs to start with a full disk
//   identity   shows whether this directory has belonged to a member, and therefore whether a missing log is an error
//   log, state are checked for damage before the node can be reached
//   listeners  serve health checks while the node is joining or replaying, and report a port conflict immediately
//   replica    makes the node vote, follow and serve requests
// services/maintenance/stop-phases.ts has the phases of a stop.
import path from 'node:path'
import { formatAddress, isLoopbackHost } from '../base/address.ts'
import type { Address } from '../base/address.ts'
import { must } from '../base/assert.ts'
import { systemClock } from '../base/clock.ts'
import type { Clock } from '../base/clock.ts'
import { InsiError, asError, messageOf } from '../base/errors.ts'
import type { Log, LogLevelControl } from '../base/log.ts'
import { systemRandom } from '../base/random.ts'
import { openCacheState } from '../cache/cache-state.ts'
import type { Config, NodeConfig } from '../config/config.ts'
import { unlistedDirectories } from '../config/existing-data.ts'
import { isInKubernetes } from '../config/environment.ts'
import { heapBytesMax } from '../config/heap-tuning.ts'
import { HEAD_READERS, runRequest, worksOverHttp } from '../dispatch/http-requests.ts'
import { runSubscription } from '../dispatch/http-subscriptions.ts'
import { liveCommandsOf } from '../dispatch/live/sources.ts'
import { connectionDepsOf, createRedisService } from '../dispatch/redis-service.ts'
import { createHttp } from '../http/create-http.ts'
import type { HttpListeners } from '../http/create-http.ts'
import { Metrics } from '../metrics/metrics.ts'
import {
  CACHE_FILE,
  Founder,
  adoptRestored,
  freeSpace,
  leftoversIn,
  openData,
  restoredNode,
  settleReplacement,
  knownKeysOf,
} from '../recovery/recovery.ts'
import type { ReplacementRecord } from '../recovery/recovery.ts'
import { activityOf } from '../redis/session/activity.ts'
import { reportOf } from '../redis/session/tenant-report.ts'
import { RedisServer } from '../redis/server.ts'
import { FormatHold } from '../replication/membership/format-hold.ts'
import type { ReplicaObserver } from '../replication/replica-observer.ts'
import { FIXED_OPTIONS, tickTiming } from '../replication/replica-options.ts'
import type { ReplicaOptions } from '../replication/replica-options.ts'
import { Replica } from '../replication/replica/replica.ts'
import { TlsPeerTransport } from '../replication/transport/peer-transport.ts'
import { CommitTime } from '../services/admission/commit-time.ts'
import { reservedSockets } from '../services/admission/connections/connection-capacity.ts'
import { HEAP_SHARES } from '../services/admission/memory/client-memory.ts'
import { PHASE_MS_MIN } from '../services/maintenance/stop-phases.ts'
import { ClusterHistory } from '../services/monitoring/cluster-history.ts'
import type { HealthService } from '../services/monitoring/health.ts'
import { createServices } from '../services/services.ts'
import type { Services } from '../services/services.ts'
import { COMMAND_VERSION, encodeCommand } from '../state/commands/command-codec.ts'
import { ROOT_TENANT_ID } from '../state/commands/commands.ts'
import { fairPause } from '../state/fair-pause.ts'
import { STATE_HASH_INTERVAL } from '../state/state-hash.ts'
import type { StateMachine } from '../state/state-machine.ts'
import { BlobFiles } from '../storage/blob-files.ts'
import { ChunkFile } from '../storage/chunk-file.ts'
import { lockDirectory } from '../storage/directory-lock.ts'
import { DiskReserve, reservedDisk } from '../storage/disk-reserve.ts'
import { boundedByDisk, diskSpaceOf, roomToRewrite } from '../storage/disk-space.ts'
import type { DiskSpace } from '../storage/disk-space.ts'
import type { Disk } from '../storage/disk.ts'
import { FlagFile } from '../storage/flag-file.ts'
import { markerOf } from '../storage/marker-file.ts'
import { NodeDisk } from '../storage/node-disk.ts'
import { endSetAside } from '../storage/set-aside.ts'
import { reclaimSpace } from '../storage/space-reclaimer.ts'
import { CertificateValidity } from '../tls/certificate-validity.ts'
import { CertificateWatch } from '../tls/certificate-watch.ts'
import { keepRenewed, loadCertificate } from '../tls/certificate.ts'
import type { TlsMaterial } from '../tls/tls-material.ts'
import { affordableSockets, limitConnections, reportLimit } from './connection-limit.ts'
import { LocationDuties, heldBy, trackHosts } from './location-duties.ts'
import { machineLoadOf, metricsSources } from './node-metrics.ts'
import { processMemory } from './process-memory.ts'
import { Replacer } from './replacer.ts'
import { watchServiceAccounts } from './service-account-watch.ts'
import { withSharedBeat } from './shared-beat.ts'
import { keepSpans } from './span-file.ts'
import { closeVanishedClients } from './vanished-clients.ts'

export interface StartOptions {
  readonly configPath: string
  readonly log: Log
  /** Changes the level of `log`. */
  readonly logLevel: LogLevelControl
  readonly version: string
  /** The error that ended the previous run of this node in this process, so that the start can repair its cause. */
  readonly damage?: Error | null
}

/** A node that is listening. It is a member of its cluster or is joining it. */
export interface RunningNode {
  readonly publicUrl: string
  readonly privateUrl: string
  readonly opsUrl: string | null
  /** Null if the node does not listen for Redis clients. */
  readonly redisAddress: string | null
  /** Reports that the node is not ready, and keeps serving until load balancers have noticed. Call stop() afterward. */
  linger(): Promise<void>
  /** Shuts the node down. Never rejects. */
  stop(): Promise<void>
  /** Resolves with an error if the node cannot continue. The process should then stop it and exit with an error. */
  readonly fatal: Promise<Error>
  /** Resolves if the node must be stopped and started again, because its data is exchanged. */
  readonly renewal: Promise<null>
}

/** Maximum share of a small disk for the log, and for each of its files. */
const LOG_DISK_SHARE = 1 / 8
const SEGMENT_DISK_SHARE = 1 / 32

/** The open components. They are closed in reverse order. */
class OpenParts {
  readonly #closers: (readonly [part: string, close: () => Promise<unknown>])[] = []
  readonly #log: Log

  constructor(log: Log) {
    this.#log = log
  }

  add(part: string, close: () => Promise<unknown>): void {
    this.#closers.push([part, close])
  }

  async close(): Promise<void> {
    for (const [part, close] of this.#closers.splice(0).toReversed()) {
      try {
        await close()
      } catch (error) {
        this.#log.error({ part, reason: messageOf(error) }, 'error while shutting down')
      }
    }
  }
}

/**
 * Starts the node `nodeId` and resolves when it is listening. It joins its cluster in the background. On an error, closes everything and
 * rejects with an InsiError or an operating system error.
 */
export async function startNode(config: Config, nodeId: string, options: StartOptions): Promise<RunningNode> {
  const node = must(config.nodes[nodeId], `node ${nodeId} is configured`)
  const parts = new OpenParts(options.log)
  try {
    const socketsMax = await affordableSockets()
    const clock = withSharedBeat(systemClock, tickTiming(config.raft).tickMs)
    const running = await start({
      clock,
      config: limitConnections(config),
      socketsMax,
      node,
      nodeId,
      parts,
      ...options,
    })
    // Not before, because starting is repeated while another process uses the data.
    reportLimit(config, socketsMax, options.log)
    return running
  } catch (error) {
    await parts.close()
    throw error
  }
}

interface StartContext extends StartOptions {
  readonly clock: Clock
  readonly config: Config
  readonly socketsMax: number
  readonly node: NodeConfig
  readonly nodeId: string
  readonly parts: OpenParts
}

async function start(context: StartContext): Promise<RunningNode> {
  const { clock, config, node, nodeId, log, parts, version } = context
  const directory = path.join(config.insiHome, nodeId)
  const { disk, record, reserve } = await openDisk(context, directory)
  const fatal = Promise.withResolvers<Error>()
  const renewal = Promise.withResolvers<null>()
  const restart = (): void => renewal.resolve(null)
  const replacer: Replacer = new Replacer(
    { ...context, directory, status: () => replica.status(), founder: () => firstStart, restart },
    record,
  )
  let duties: LocationDuties | undefined
  let isHandedOver = false
  parts.add('replacement', () =>
    replacer.noteStopped(() => {
      const held = heldBy(replica, state, duties?.voter)
      return held && { ...held, lostFileCount: services.blobs.lostCount, ...knownKeysOf(state.reader) }
    }),
  )
  parts.add('last writes', async () => duties?.storeLastWrites({ isHandedOver, keepsData: replacer.isLeaving }))
  // The data of a node that has failed may be damaged.
  void fatal.promise.then(() => duties?.giveUp())
  const hasCluster = (): boolean => !replacer.isLeaving && replica.status().clusterId !== null
  const metrics = new Metrics({ version, runtimeVersion: process.version, nodeId }, hasCluster)
  const history = new ClusterHistory(clock)
  const commitTime = new CommitTime(clock, () => performance.nodeTiming.idleTime)
  const observer: ReplicaObserver = {
    ...observerOf(metrics, history, replacer),
    onJoin: (change) => services.audit.onJoin(change),
    onFlush: (flush) => {
      metrics.replica.onFlush(flush)
      commitTime.noteSync(flush)
    },
  }
  const { firstStart, replica, state, transport } = await openReplica(
    context,
    { directory, disk, replacer, reserve },
    observer,
    { onFatal: fatal.resolve, restart },
  )
  parts.add('spans', await keepSpans(directory, state, () => replica.status().clusterId, log))
  const pings = clock.every(500, () => commitTime.noteRoundTrips([...transport.roundTripsMs().values()]), {
    unref: true,
  })
  parts.add('commit time', async () => pings.cancel())
  const cacheFile = new ChunkFile(path.join(directory, CACHE_FILE))
  // Another node leads by then, so that writing the file delays no one.
  parts.add('cache file', async () => services.cacheGroup.save(cacheFile))
  parts.add('replica', () => replica.stop())
  parts.add('cache', async () => services.cacheGroup.stop())

  const blobFiles = await BlobFiles.open(directory, (sizeBytes) => reserve.noteWritten(sizeBytes))
  const heapBytes = heapBytesMax()
  const hosts = trackHosts(replica, formatAddress(node.raftAdvertise))
  const services = createServices({
    hosts,
    config,
    cacheState: await openCacheState(state, Math.floor(heapBytes * HEAP_SHARES.cache), fairPause(clock)),
    heapBytes,
    isInKubernetes: isInKubernetes(),
    socketsMax: context.socketsMax,
    clock,
    random: systemRandom,
    processMemory: processMemory(heapBytes, config.limits.commandMemoryBytes),
    log,
    reader: state.reader,
    replicator: replica,
    clusterAdmin: replica.admin,
    appliedEntries: (...range) => replica.appliedEntries(...range),
    snapshots: state,
    blobFiles,
    wasArchived: await FlagFile.open(disk, 'archived'),
    dataDirectory: {
      roomToRewrite: async (tablesBytes) => roomToRewrite(await disk.space(), tablesBytes),
      leftovers: () => leftoversIn(directory),
    },
    commitTime,
    version,
    machineLoad: machineLoadOf(directory, clock),
    liveMembers: () => liveMembersOf(replica),
    rateObserver: metrics.rates,
    history,
    onDamage: fatal.resolve,
  })
  state.setChangeListener(services.changes)
  state.setDamageListener(fatal.resolve)
  const onRefused = (isRefused: boolean): void => metrics.onServiceAccountsRefused(isRefused)
  const watched = { ...context, log: log.child({ part: 'logins' }), onRefused }
  parts.add('service accounts', await watchServiceAccounts(watched, services.serviceAccounts))
  const tlsDirectory = path.join(directory, 'tls')
  const tls = await loadCertificate(config, tlsDirectory, clock)
  const shared = {
    config,
    nodeId,
    clock,
    random: systemRandom,
    reader: state.reader,
    replicator: replica,
    services,
    version,
  }
  const redisService = createRedisService(shared)
  parts.add('scripts', async () => redisService.close())
  const redisLog = log.child({ part: 'redis' })
  const redisDeps = connectionDepsOf({ ...shared, log: redisLog, metrics: metrics.redis }, redisService)
  const http = createHttp({
    ...shared,
    ...HEAD_READERS,
    onLocationChecked: (problem) => firstStart.report(problem),
    onWitnessReport: (witnessReport) => firstStart.hear(witnessReport),
    onReplacement: (order) => replacer.obey(order),
    isRedisCommand: worksOverHttp,
    activityOf: (caller) => activityOf(redisDeps, caller),
    reportOf: (caller) => reportOf(redisDeps, caller),
    subscribeRedis: (request) => runSubscription(redisDeps, request),
    runRedis: (request) => runRequest(redisDeps, request),
    liveCommandsOf: (caller, request) => liveCommandsOf(redisDeps, caller, request),
    log: log.child({ part: 'http' }),
    logLevel: context.logLevel,
    metrics,
    tls,
    runtimeVersion: process.version,
  })
  const { redisBinding } = node
  const redis = redisBinding === null ? null : new RedisServer(redisDeps, redisBinding, tls)
  const servers = [http.public, http.private, redis].flatMap((listener) => listener?.server ?? [])
  const clientChecks = closeVanishedClients(servers, clock)
  parts.add('client checks', async () => clientChecks.cancel())
  if (tls !== null) followCertificate(context, tls, tlsDirectory, { http, redis }, { metrics, health: services.health })
  metrics.readFrom(metricsSources({ clock, replica, state, transport, http, redis, services, directory }))
  const { leaving } = services
  // After the listeners are closed, so that nothing arrives anymore.
  parts.add('uploads', () => leaving.within(leaving.storingMs, services.blobs.staged.keep()))
  const urls = await listen(context, http, tls !== null, async () => {
    isHandedOver = await services.logFeed.handOver(leaving, services.protection.canUseLocation)
  })
  const redisAddress =
    redis === null || redisBinding === null ? null : await listenForRedis(context, redis, redisBinding)
  await replica.start()
  services.health.start()
  services.upkeep.start()
  services.scrubber.start()
  services.subscriptions.start()
  await services.cacheGroup.load(cacheFile)
  services.cacheGroup.start()
  const { location } = config.backup
  if (location !== null)
    duties = new LocationDuties({ ...context, hosts, directory, replica, state, services }, location)
  duties?.start()
  parts.add('services', () => {
    duties?.stopWatching()
    return drain(services, [http.public, redis])
  })
  return {
    ...urls,
    redisAddress,
    fatal: fatal.promise,
    renewal: renewal.promise,
    linger() {
      const lingered = services.cluster.linger()
      if (leaving.isLingering) context.log.info({}, 'serving until load balancers have noticed the stop')
      return lingered
    },
    stop: () => parts.close(),
  }
}

/** Ends the work for applications, all at the same time, so that a slow client delays nothing else. */
async function drain(services: Services, listeners: readonly (Pick<RedisServer, 'stop'> | null)[]): Promise<void> {
  const { backups, cluster, health, leaving, scrubber, subscriptions, upkeep } = services
  cluster.beginStop()
  leaving.beginDrain()
  const work = [
    backups.stop(),
    services.exports.stop(),
    scrubber.stop(),
    // Without a leader, their proposals cannot succeed. The next start or the leader does the rest.
    leaving.within(PHASE_MS_MIN, Promise.all([subscriptions.stop(), upkeep.stop()])),
    ...listeners.map(async (listener) => listener?.stop()),
  ]
  // Even after an error, the next phase must not begin while clients can write.
  await Promise.allSettled(work)
  health.stop()
  await Promise.all(work)
}

/** Reloads the certificate files when they are renewed, and renews a generated certificate. */
function followCertificate(
  { clock, config, log, parts }: StartContext,
  tls: TlsMaterial,
  directory: string,
  { http, redis }: { readonly http: HttpListeners; readonly redis: RedisServer | null },
  { metrics, health }: { readonly metrics: Metrics; readonly health: HealthService },
) {
  const report = (used: TlsMaterial) => {
    const { endMs } = new CertificateValidity(used)
    for (const one of [metrics, health]) one.onCertificate(endMs)
  }
  const use = (material: TlsMaterial) => {
    for (const server of [http.public, http.private, redis]) server?.useCertificate(material)
    report(material)
  }
  report(tls)
  const renewals = keepRenewed(config, directory, clock, use)
  parts.add('certificate renewal', async () => renewals.cancel())
  if (config.tls === null) return
  const watch = new CertificateWatch({
    files: config.tls,
    current: tls,
    clock,
    log: log.child({ part: 'tls' }),
    use,
    onRefused: (isRefused) => metrics.onCertificateRefused(isRefused),
  })
  watch.start()
  parts.add('certificate watch', async () => watch.stop())
}

/** Opens the node's data directory and locks it for this process. */
async function openDisk(
  { clock, log, nodeId, parts }: StartContext,
  directory: string,
): Promise<{ disk: Disk; record: ReplacementRecord | null; reserve: DiskReserve }> {
  const lock = await lockDirectory(directory, `${nodeId}, process ${process.pid}`)
  parts.add('lock', () => lock.release())
  await adoptRestored(directory)
  await freeSpace(directory)
  const record = await settleReplacement(directory)
  const disk = new NodeDisk(directory)
  const reserve = await DiskReserve.open({
    disk,
    clock,
    random: systemRandom,
    log: log.child({ part: 'disk' }),
  })
  reserve.start()
  parts.add('disk reserve', () => reserve.stop())
  return { disk: reservedDisk(disk, reserve), record, reserve }
}

async function openReplica(
  { clock, config, socketsMax, damage = null, node, nodeId, log, parts, version }: StartContext,
  { directory, disk, replacer, reserve }: { directory: string; disk: Disk; replacer: Replacer; reserve: DiskReserve },
  observer: ReplicaObserver,
  { onFatal, restart }: { onFatal: (error: Error) => void; restart: () => void },
): Promise<{ firstStart: Founder; replica: Replica; state: StateMachine; transport: TlsPeerTransport }> {
  const space = await diskSpaceOf(directory)
  const {
    identity,
    log: durableLog,
    state,
  } = await openData({
    directory,
    disk,
    nodeId,
    raftAddress: formatAddress(node.raftAdvertise),
    hasPeers: Object.keys(config.nodes).length > 1,
    segmentSizeBytes: boundedByDisk(config.raft.segmentSizeBytes, space, SEGMENT_DISK_SHARE),
    logger: log,
    damage,
  })
  parts.add('log', () => durableLog.close())
  parts.add('state', () => state.close())
  if (identity.clusterId === null && nodeId === config.defaultLeader) warnOfUnlistedData(config, log)
  const reclaiming = reclaimSpace({ clock, log, reserve, state })
  parts.add('space reclaimer', async () => reclaiming.cancel())
  const { instanceSecret, previousInstanceSecret: previous } = config
  const secrets = previous === null ? [instanceSecret] : [instanceSecret, previous]
  const formats = new FormatHold({
    identity,
    log,
    release: version,
    supported: COMMAND_VERSION,
    wanted: config.keptCommandVersion ?? COMMAND_VERSION,
    hasFormatsOf: (version) => state.reader.hasFormatsOf(version),
  })
  const transport = new TlsPeerTransport({
    listen: node.raftBinding,
    connectionsMax: reservedSockets(socketsMax),
    secrets,
    identity: () => ({
      nodeId,
      memberId: identity.memberId,
      clusterId: identity.clusterId,
      raftAddress: formatAddress(node.raftAdvertise),
      commandVersion: formats.commandVersion,
      ...(identity.runs === undefined ? {} : { runs: identity.runs }),
    }),
    clock,
    random: systemRandom,
    log: log.child({ part: 'peers' }),
    onError: (error) => onFatal(asError(error)),
  })
  const firstStart = new Founder({
    backup: config.backup,
    instanceSecrets: secrets,
    node: restoredNode(config, nodeId),
    clock,
    log: log.child({ part: 'restore' }),
    retirement: replacer,
    onFinished: restart,
  })
  parts.add('restore', () => firstStart.stop())
  const replica = new Replica(
    {
      identity,
      formats,
      log: durableLog,
      state,
      transport,
      diskRoom: reserve,
      clock,
      random: systemRandom,
      logger: log.child({ part: 'replica' }),
      observer,
      usage: {
        idleMs: () => performance.nodeTiming.idleTime,
        processorMs: () => {
          const { system, user } = process.cpuUsage()
          return (system + user) / 1_000
        },
        trafficBytes: () => transport.counters.sentBytes + transport.counters.receivedBytes,
      },
      schedule: (callback) => void setImmediate(callback),
      onFatal,
      onRepaired: (mayBeOnlyCopy) => endSetAside(directory, mayBeOnlyCopy, clock.nowMs()),
      marker: replacer.markerFor(markerOf(config, nodeId)),
      firstStart,
    },
    { ...replicaOptions(config, nodeId, node, space), commandVersion: COMMAND_VERSION },
  )
  return { firstStart, replica, state, transport }
}

function warnOfUnlistedData({ insiHome, nodes }: Config, log: Log): void {
  for (const directory of unlistedDirectories(insiHome, Object.keys(nodes))) {
    log.warn(
      { directory },
      'found the data of a node that the configuration does not list. A new cluster will not contain it. If you renamed this node, stop it and restore its old name',
    )
  }
}

/** Forwards the replica's reports to the metrics and the history. The caller adds onJoin(), which needs the services. */
function observerOf(
  { replica }: Metrics,
  history: ClusterHistory,
  replacer: Replacer,
): Omit<ReplicaObserver, 'onJoin'> {
  return {
    ...replica,
    onRole: (change) => {
      replica.onRole(change)
      history.onRole(change)
      if (change.leader !== null) replacer.noteLeader()
    },
    onMembership: ({ members }) => history.onMembership(members),
  }
}

function replicaOptions(
  config: Config,
  nodeId: string,
  node: NodeConfig,
  space: DiskSpace | null,
): Omit<ReplicaOptions, 'commandVersion'> {
  const { raft, limits } = config
  return {
    ...FIXED_OPTIONS,
    ...raft,
    ...limits,
    logSizeBytesMax: boundedByDisk(raft.logSizeBytesMax, space, LOG_DISK_SHARE),
    raftAddress: formatAddress(node.raftAdvertise),
    peers: Object.entries(config.nodes)
      .filter(([peerId]) => peerId !== nodeId)
      .map(([peerId, peer]) => ({ nodeId: peerId, raftAddress: formatAddress(peer.raftAdvertise) })),
    mayBootstrap: nodeId === config.defaultLeader,
    // Root's databases are durable, like those of a new tenant.
    firstCommand: encodeCommand({ type: 'settings.set', timeMs: 0, tenantId: ROOT_TENANT_ID, cacheBits: 0 }),
    stateHashIntervalEntries: STATE_HASH_INTERVAL,
  }
}

async function listen(
  { node, parts }: StartContext,
  http: HttpListeners,
  isTls: boolean,
  handOverLog: () => Promise<void>,
): Promise<{ publicUrl: string; privateUrl: string; opsUrl: string | null }> {
  const scheme = isTls ? 'https' : 'http'
  // The listeners are closed in reverse order, so that health checks work until the end.
  const opsAt =
    http.ops === null || node.opsBinding === null ? null : await openListener(parts, 'ops', node.opsBinding, http.ops)
  const privateAt = await openListener(parts, 'private', node.privateBinding, http.private)
  // When applications can no longer write, but the archiver can still read.
  parts.add('archive', handOverLog)
  const publicAt = await openListener(parts, 'public', node.publicBinding, http.public)
  return {
    publicUrl: `${scheme}://${publicAt}`,
    privateUrl: `${scheme}://${privateAt}`,
    opsUrl: opsAt === null ? null : `http://${opsAt}`,
  }
}

/** On a developer's machine, the port may belong to a Redis server. Everything else works without it, so this returns null. */
async function listenForRedis(
  { log, parts }: StartContext,
  redis: RedisServer,
  address: Address,
): Promise<string | null> {
  try {
    const listening = await openListener(parts, 'redis', address, redis)
    log.debug({ address: listening }, 'Redis clients can connect')
    return listening
  } catch (error) {
    if (!isLoopbackHost(address.host)) throw error
    log.warn({ reason: messageOf(error) }, 'Redis clients cannot connect to this node')
    return null
  }
}

/** Resolves with the address on which the listener accepts connections. */
async function openListener(
  parts: OpenParts,
  name: string,
  address: Address,
  server: Pick<RedisServer, 'start' | 'stop'>,
): Promise<string> {
  const port = await server.start().catch((cause: unknown) => {
    const message = `the ${name} listener cannot open ${formatAddress(address)}: ${messageOf(cause)}`
    throw new InsiError('LISTEN_FAILED', message, { cause })
  })
  parts.add(`${name} listener`, () => server.stop())
  return formatAddress({ host: address.host === '' ? '0.0.0.0' : address.host, port })
}

function liveMembersOf(replica: Replica): ReadonlySet<string> | null {
  const raft = replica.raftStatus()
  if (raft === undefined || raft.role !== 'leader') return null
  const live = [...raft.peers].filter(([, peer]) => peer.active).map(([memberId]) => memberId)
  return new Set([replica.status().memberId, ...live])
}
