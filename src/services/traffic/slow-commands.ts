// The latest slow Redis commands and HTTP requests of each tenant on this node. Values are never kept.
import { RecentMap } from '../../base/recent-map.ts'
import { SLOW_COMMANDS_MAX } from '../../contract/limits.ts'
import type { EntityId } from '../../state/commands/commands.ts'
import type { Database } from '../../state/database-keys.ts'
import { shortKeyFields, shortText } from './names.ts'

/** Beyond this, the tenants with the oldest slow commands are forgotten. */
const NODE_COMMANDS_MAX = 8_192

/** What a command was about. */
export interface Subject extends Partial<ReturnType<typeof shortKeyFields>> {
  readonly space?: Database['space']
  readonly db?: number
  /** The SHA-1 hash. */
  readonly script?: string
  readonly scriptName?: string | undefined
}

/** Other nodes get it as JSON. Releases before 0.3.0 know no subject. */
export interface NotedCommand extends Subject {
  readonly id: number
  readonly timeMs: number
  readonly durationMs: number
  /** As in `client|list`, or the name of a route. */
  readonly fullName: string
  readonly isRoute?: true
  readonly address: string
  readonly clientName: string
}

export const subjectOf = ({ number, space }: Database, name: Buffer | undefined): Subject =>
  name === undefined ? {} : { ...shortKeyFields(name), space, db: number }

export class SlowCommands {
  readonly #tenants = new RecentMap<EntityId, readonly NotedCommand[]>(NODE_COMMANDS_MAX, (_, { length }) => length)

  add(entityId: EntityId, command: Omit<NotedCommand, 'id'>): void {
    const earlier = this.of(entityId)
    const noted = { ...command, clientName: shortText(command.clientName), id: (earlier[0]?.id ?? -1) + 1 }
    this.#tenants.set(entityId, [noted, ...earlier.slice(0, SLOW_COMMANDS_MAX - 1)])
  }

  /** The newest first. */
  of(entityId: EntityId): readonly NotedCommand[] {
    return this.#tenants.get(entityId) ?? []
  }

  reset(entityId: EntityId): void {
    this.#tenants.delete(entityId)
  }
}
