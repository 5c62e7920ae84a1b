// The commands that describe the server. To a client, the server is its own tenant, so they reveal nothing about others.
import { integerOf } from '../../protocol/arguments.ts'
import { RedisError } from '../../protocol/errors.ts'
import type { Replies } from '../../protocol/reply-writer.ts'
import { startMonitor } from '../../session/monitor.ts'
import { acting, planned, served } from '../command.ts'
import type { Commands } from '../command.ts'
import { info } from './info.ts'
import { ROLE } from './sentinel.ts'
import { SLOWLOG } from './statistics.ts'

const MS_PER_SECOND = 1_000

export const SERVER_COMMANDS: Commands = {
  INFO: served(-1, info),

  TIME: planned(1, null, (_, { clockAheadMs, nowMs }) => ({
    operations: [],
    reply: (out) => writeTime(out, nowMs() - clockAheadMs),
  })),
  ROLE,
  // A majority already has every acknowledged write. How large that is, is not the tenant's business.
  WAIT: planned(3, null, ([, replicaCount, timeout], { hasReplicas }) => {
    integerOf(replicaCount)
    if (integerOf(timeout) < 0) throw new RedisError('ERR timeout is negative')
    return { operations: [], reply: (out) => out.integer(Number(hasReplicas())) }
  }),
  SLOWLOG,
  MONITOR: acting(1, startMonitor, { flags: ['not-over-http'] }),
  // Every node serves reads and writes.
  READONLY: acting(1, () => {}),
  READWRITE: acting(1, () => {}),
}

function writeTime(out: Replies, nowMs: number): void {
  out.array(2)
  out.bytes(String(Math.floor(nowMs / MS_PER_SECOND)))
  out.bytes(String((nowMs % MS_PER_SECOND) * MS_PER_SECOND))
}
