// Runs the production listeners for HTTP and Redis clients on the ports of a simulated kernel.
import type { Clock } from '../../../src/base/clock.ts'
import { HEAD_READERS, runRequest, worksOverHttp } from '../../../src/dispatch/http-requests.ts'
import { createHttp } from '../../../src/http/create-http.ts'
import { Metrics } from '../../../src/metrics/metrics.ts'
import { RedisServer } from '../../../src/redis/server.ts'
import type { ConnectionDeps } from '../../../src/redis/session/connection.ts'
import type { PlaceInQueue, WorkQueues } from '../../../src/services/admission/work-queues.ts'
import { replaceMethod } from '../replace-method.ts'
import type { ProcessClock } from './sim-clock.ts'
import { SimPort } from './sim-kernel.ts'
import { weightOf } from './sim-loop.ts'
import type { Slowness } from './sim-loop.ts'

export type Door = 'http' | 'redis'
export type SimDoors = Readonly<Record<Door, SimPort>>

const BUILD = { version: '1.2.3', runtimeVersion: 'v26', nodeId: 'node0' }

function notSimulated(): never {
  throw new Error('this route is not simulated')
}

/** Queues count work in requests of a real node. They learn that requests are heavier here, as they do from large replies. */
function weighRequests(queues: WorkQueues, weight: number): void {
  replaceMethod(queues, 'enter', (enter) => (tenantId, kind, units, ...rest) => {
    const weighed = (place: PlaceInQueue): PlaceInQueue => ({
      ...place,
      end: (moreUnits = 0) => place.end(moreUnits + (weight - 1) * units),
    })
    const place = enter.call(queues, tenantId, kind, units, ...rest)
    return place instanceof Promise ? place.then(weighed) : weighed(place)
  })
}

export async function openDoors(
  clock: Clock,
  slowness: Slowness,
  process: ProcessClock,
  deps: ConnectionDeps,
): Promise<SimDoors> {
  weighRequests(deps.services.queues, weightOf(slowness))
  const { loop } = slowness
  const http = createHttp({
    ...deps,
    ...HEAD_READERS,
    ...BUILD,
    metrics: new Metrics(BUILD),
    logLevel: { level: 'warn', setLevel: notSimulated },
    tls: null,
    isRedisCommand: worksOverHttp,
    runRedis: (request) => runRequest(deps, request),
    onLocationChecked: notSimulated,
    onWitnessReport: notSimulated,
    onReplacement: notSimulated,
    activityOf: notSimulated,
    reportOf: notSimulated,
    subscribeRedis: notSimulated,
    liveCommandsOf: notSimulated,
  }).public
  const redis = new RedisServer(deps, { host: '127.0.0.1', port: 0 }, null)
  const doors = {
    http: new SimPort(clock, loop, process, http.server),
    redis: new SimPort(clock, loop, process, redis.server),
  }
  await Promise.all([http.start(), redis.start()])
  deps.services.health.start()
  return doors
}
