// The latest slow Redis commands and HTTP requests of each tenant on this node. Values are never kept.
import { RecentMap } from '../../base/recent-map.ts'
import { SLOW_COMMANDS_MAX } from '../../contract/limits.ts'
import type { TenantId } from '../../state/commands/commands.ts'
import type { Database } from '../../state/database-keys.ts'
import { shortKeyFields, shortText } from './shortened-names.ts'
import { causesFirst, groupOf, isCause, merged } from './slow-groups.ts'
import type { Group } from './slow-groups.ts'

/** Beyond this, the tenants with the oldest slow commands are forgotten. */
const NODE_COMMANDS_MAX = 8_192
/** A group has the commands of one such period, so that it ends even if they keep coming. */
const GROUP_PERIOD_MS = 60_000

/** What a command was about. */
export interface Subject extends Partial<ReturnType<typeof shortKeyFields>> {
  readonly space?: Database['space']
  readonly db?: number
  /** The SHA-1 hash. */
  readonly script?: string
  readonly scriptName?: string | undefined
}

/** Other nodes get it as JSON. */
export interface NotedCommand extends Subject {
  readonly id: number
  readonly timeMs: number
  readonly durationMs: number
  /** The duration without the time spent waiting. */
  readonly runningMs: number
  /** As in `client|list`, or the name of a route. */
  readonly fullName: string
  readonly isRoute?: true
  readonly address: string
  readonly clientName: string
}

export const subjectOf = ({ number, space }: Database, name: Buffer | undefined): Subject =>
  name === undefined ? {} : { ...shortKeyFields(name), space, db: number }

/** Commands with the same group name are added up. */
export const groupNameOf = ({ fullName, script }: NotedCommand): string => script ?? fullName

interface Noted {
  /** The newest first. */
  readonly commands: readonly NotedCommand[]
  /** They also count the commands that no longer fit into the list. */
  readonly groups: readonly Group<NotedCommand>[]
}

const NOTHING: Noted = { commands: [], groups: [] }

export class SlowCommands {
  readonly #tenants = new RecentMap<TenantId, Noted>(
    NODE_COMMANDS_MAX,
    (_, one) => one.commands.length + one.groups.length,
  )

  /** `count` includes the similar commands that ran with it. */
  add(tenantId: TenantId, command: Omit<NotedCommand, 'id'>, count = 1): void {
    const { commands, groups } = this.#notedOf(tenantId)
    const noted = { ...command, clientName: shortText(command.clientName), id: (commands[0]?.id ?? -1) + 1 }
    this.#tenants.set(tenantId, {
      commands: [noted, ...withRoom(commands)],
      groups: withGroup(groups, groupOf(noted, count)),
    })
  }

  /** The newest first. */
  of(tenantId: TenantId): Noted['commands'] {
    return this.#notedOf(tenantId).commands
  }

  groupsOf(tenantId: TenantId): Noted['groups'] {
    return this.#notedOf(tenantId).groups
  }

  reset(tenantId: TenantId): void {
    this.#tenants.delete(tenantId)
  }

  #notedOf(tenantId: TenantId): Noted {
    return this.#tenants.get(tenantId) ?? NOTHING
  }
}

/** The commands that have waited behind a cause must not push it out. Causes can keep half of the list. */
function withRoom(commands: Noted['commands']): Noted['commands'] {
  if (commands.length < SLOW_COMMANDS_MAX) return commands
  const waitedAt = commands.findLastIndex(({ runningMs }) => !isCause(runningMs))
  return commands.toSpliced(waitedAt < SLOW_COMMANDS_MAX / 2 ? -1 : waitedAt, 1)
}

function withGroup(groups: Noted['groups'], added: Group<NotedCommand>): Noted['groups'] {
  const periodOf = ({ example }: Group<NotedCommand>): number => Math.floor(example.timeMs / GROUP_PERIOD_MS)
  const name = groupNameOf(added.example)
  const known = groups.find((one) => groupNameOf(one.example) === name && periodOf(one) === periodOf(added))
  if (known !== undefined) return groups.map((one) => (one === known ? merged(known, added) : one))
  return causesFirst([added, ...groups], added.example.timeMs).slice(0, SLOW_COMMANDS_MAX)
}
