// The slow Redis commands and HTTP requests on this node. A tenant sees its own, and operators the slowest of all. Values are never kept.
import { LOAD_KEPT_MS, SLOW_COMMANDS_MAX } from '../../contract/limits.ts'
import { slownessOf } from '../../contract/node-routes.ts'
import type { SlowRequest } from '../../contract/node-routes.ts'
import type { TenantId } from '../../state/commands/commands.ts'
import type { Database } from '../../state/database-keys.ts'
import { shortKeyFields, shortText } from './shortened-names.ts'
import { causesFirst, groupOf, isCause, merged } from './slow-groups.ts'
import type { Group } from './slow-groups.ts'

/** Commands and groups. Beyond this, the longest lists are shortened. */
const NODE_ENTRIES_MAX = 8_192
const SLOWEST_MAX = 50
/** Owns what no tenant sees. */
const OPERATORS = -1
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

/** What its protocol knows about a slow command. */
export interface SlowDetails extends Subject {
  /** The duration without the time spent waiting. */
  readonly runningMs: number
  /** As in `client|list`, or the name of a route. */
  readonly fullName: string
  readonly isRoute?: true
  readonly address: string
  readonly clientName: string
  /** Only operators see it. */
  readonly isUnlisted?: boolean
}

/** Other nodes get it as JSON. */
export interface NotedCommand extends SlowDetails {
  readonly id: number
  /** When it ended. */
  readonly timeMs: number
  readonly durationMs: number
}

interface Entry extends NotedCommand, Pick<SlowRequest, 'entity' | 'error' | 'phasesMs' | 'requestId' | 'status'> {
  /** Null if the caller is unknown. */
  readonly tenantId: TenantId | null
}

export const subjectOf = ({ number, space }: Database, name: Buffer | undefined): Subject =>
  name === undefined ? {} : { ...shortKeyFields(name), space, db: number }

/** Commands with the same group name are added up. */
export const groupNameOf = ({ fullName, script }: NotedCommand): string => script ?? fullName

interface Noted {
  /** The newest first. */
  readonly commands: readonly Entry[]
  /** They also count the commands that no longer fit into the list. */
  readonly groups: readonly Group<Entry>[]
}

const NOTHING: Noted = { commands: [], groups: [] }

const sizeOf = ({ commands, groups }: Noted): number => commands.length + groups.length
const rounded = (durationMs: number): number => Math.round(durationMs * 10) / 10

export class SlowCommands {
  /** The owner of the latest slow command comes last. */
  readonly #owners = new Map<TenantId, Noted>()
  #size = 0

  /** `count` includes the similar commands that ran with it. */
  add(command: Omit<Entry, 'id'>, count = 1): void {
    const owner = command.isUnlisted ? OPERATORS : (command.tenantId ?? OPERATORS)
    const { commands, groups } = this.of(owner)
    const entry = { ...command, clientName: shortText(command.clientName), id: (commands[0]?.id ?? -1) + 1 }
    this.#set(owner, NOTHING)
    this.#set(owner, { commands: [entry, ...withRoom(commands)], groups: withGroup(groups, groupOf(entry, count)) })
    if (this.#size > NODE_ENTRIES_MAX) this.#makeRoom()
  }

  of(tenantId: TenantId): Noted {
    return this.#owners.get(tenantId) ?? NOTHING
  }

  /** A tenant cannot hide from operators what it has caused. */
  reset(tenantId: TenantId, nowMs: number): void {
    const { commands, groups } = this.of(OPERATORS)
    const kept = causesFirst([...groups, ...this.of(tenantId).groups], nowMs).slice(0, SLOW_COMMANDS_MAX)
    this.#set(tenantId, NOTHING)
    this.#set(OPERATORS, { commands, groups: kept })
  }

  /** Those of all tenants in the last hour, the slowest first. */
  slowest(nowMs: number): SlowRequest[] {
    const all = [...this.#owners.values()].flatMap(({ commands, groups }) => [
      ...new Set([...commands, ...groups.map(({ example }) => example)]),
    ])
    // For a route, the running time is only a guess. Browsing in the console must not hide a slow script.
    const timed = all
      .filter(({ timeMs }) => timeMs > nowMs - LOAD_KEPT_MS)
      .map((entry) => ({ entry, durationMs: entry.durationMs, runningMs: entry.isRoute ? 0 : entry.runningMs }))
      .sort((one, other) => slownessOf(other) - slownessOf(one))
    return timed.slice(0, SLOWEST_MAX).map(({ durationMs, entry, runningMs }) => {
      const { entity, error, fullName, key, keyEncoding, phasesMs, requestId, script, status } = entry
      return {
        entity,
        error,
        key,
        keyEncoding,
        requestId,
        script,
        status,
        time: new Date(entry.timeMs - durationMs).toISOString(),
        route: entry.isRoute ? fullName : fullName.toUpperCase(),
        durationMs: rounded(durationMs),
        runningMs: rounded(runningMs) || undefined,
        phasesMs: Object.fromEntries(Object.entries(phasesMs).map(([name, ms]) => [name, rounded(ms)])),
      }
    })
  }

  #set(owner: TenantId, noted: Noted): void {
    this.#size += sizeOf(noted) - sizeOf(this.of(owner))
    if (sizeOf(noted) === 0) this.#owners.delete(owner)
    else this.#owners.set(owner, noted)
  }

  /** In a stall, all tenants are slow. Each keeps its first group, the likely cause, until thousands of others need the room. */
  #makeRoom(): void {
    for (let countMax = SLOW_COMMANDS_MAX >> 1; ; countMax >>= 1) {
      for (const [owner, { commands, groups }] of this.#owners) {
        this.#set(owner, { commands: commands.slice(0, countMax), groups: groups.slice(0, countMax) })
        if (this.#size <= (NODE_ENTRIES_MAX * 3) / 4) return
      }
    }
  }
}

/** The commands that have waited behind a cause must not push it out. Causes can keep half of the list. */
function withRoom(commands: Noted['commands']): Noted['commands'] {
  if (commands.length < SLOW_COMMANDS_MAX) return commands
  const waitedAt = commands.findLastIndex(({ runningMs }) => !isCause(runningMs))
  return commands.toSpliced(waitedAt < SLOW_COMMANDS_MAX / 2 ? -1 : waitedAt, 1)
}

function withGroup(groups: Noted['groups'], added: Group<Entry>): Noted['groups'] {
  const periodOf = ({ example }: Group<NotedCommand>): number => Math.floor(example.timeMs / GROUP_PERIOD_MS)
  const name = groupNameOf(added.example)
  const known = groups.find(
    (one) =>
      groupNameOf(one.example) === name &&
      periodOf(one) === periodOf(added) &&
      one.example.tenantId === added.example.tenantId,
  )
  if (known !== undefined) return groups.map((one) => (one === known ? merged(known, added) : one))
  return causesFirst([added, ...groups], added.example.timeMs).slice(0, SLOW_COMMANDS_MAX)
}
