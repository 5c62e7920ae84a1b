// The parts for Redis clients that every node has, also without a listener, because any node can become the leader.
import { THRESHOLDS } from '../executor/batch-limits.ts'
import type { Thresholds } from '../executor/batch-limits.ts'
import { FieldSweeper } from '../executor/field-sweeper.ts'
import type { Engine } from '../executor/formats.ts'
import { JobSender } from '../executor/sending/job-sender.ts'
import { Threads } from '../executor/threads.ts'
import { Parcels } from '../peers/parcels.ts'
import type { RedisDeps } from '../redis/nodes/deps.ts'
import { ClusterQuestions } from '../redis/nodes/questions.ts'
import { SentinelRoles } from '../redis/nodes/sentinel-roles.ts'
import { Stalls } from '../redis/nodes/stalls.ts'
import { answerAboutClients } from '../redis/session/all-clients.ts'
import type { ConnectionDeps } from '../redis/session/connection.ts'
import { Backlogs } from '../redis/session/outbox.ts'
import { Tenants } from '../redis/session/tenants.ts'
import { Dispatcher } from './dispatcher.ts'

/** Each process numbers its connections in a random range, so that an ID means the same on all nodes. IDs fit into 53 bits. */
const [ID_RANGE_COUNT, IDS_PER_RANGE] = [9e6, 1e9]

export interface RedisService {
  readonly questions: ClusterQuestions
  readonly jobs: JobSender
  close(): void
}

export function createRedisService(
  deps: Pick<RedisDeps, 'clock' | 'config' | 'random' | 'reader' | 'replicator' | 'services'> & {
    readonly thresholds?: Thresholds
  },
  engine: Engine = new Threads(deps.clock, {
    reader: deps.reader,
    msMax: deps.config.limits.commandTimeMs,
    memory: deps.services.nodeMemory,
  }),
): RedisService {
  const questions = new ClusterQuestions(deps)
  questions.answer('threads', () => engine.prepare?.())
  const jobs = new JobSender({ thresholds: THRESHOLDS, ...deps, engine, questions, parcels: new Parcels(deps) })
  const sweeper = new FieldSweeper(deps, jobs)
  return {
    questions,
    jobs,
    close: () => {
      sweeper.stop()
      engine.close()
    },
  }
}

/** For the connections of the listener, and for those of HTTP requests. */
export function connectionDepsOf(deps: RedisDeps, { jobs, questions }: RedisService): ConnectionDeps {
  let lastId = (1 + deps.random.int(ID_RANGE_COUNT)) * IDS_PER_RANGE
  const all: ConnectionDeps = {
    ...deps,
    questions,
    sentinel: new SentinelRoles(deps, questions),
    stalls: new Stalls(deps, questions),
    dispatcherOf: (connection) => new Dispatcher(connection, jobs),
    tenants: new Tenants(),
    backlogs: new Backlogs(deps.services.memory),
    monitors: new Map(),
    startedMs: deps.clock.monotonicMs(),
    nextId: () => (lastId += 1),
  }
  answerAboutClients(all)
  return all
}
