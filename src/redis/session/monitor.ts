// Sends a connection the commands of its tenant. It keeps asking each node for the latest ones (see services/monitoring/command-feeds.ts).
import { delay } from '../../base/clock.ts'
import { MONITORS_MAX, MONITORS_PER_TENANT_MAX } from '../../contract/limits.ts'
import { mayMonitor, requireMonitor } from '../../services/access/grants.ts'
import { monitorLine, withoutArguments } from '../../services/monitoring/command-feeds.ts'
import type { Content, FeedLine, FeedPage, FeedPosition } from '../../services/monitoring/command-feeds.ts'
import { nodeAt } from '../../services/monitoring/node-reports.ts'
import type { Caller } from '../../services/requests/caller.ts'
import { RedisError } from '../protocol/errors.ts'
import { maySeeScripts } from './activity.ts'
import { clientsOf } from './all-clients.ts'
import type { RedisConnection } from './connection.ts'

const POLL_MS = 100

export async function startMonitor(connection: RedisConnection): Promise<void> {
  if (connection.transaction.isOpen) throw new RedisError("ERR MONITOR isn't allowed inside a transaction")
  const caller = await connection.authenticated()
  requireMonitor(caller)
  if (connection.monitor !== null || connection.isClosed) return
  const { monitors } = connection.deps
  const ownCount = [...monitors.values()].filter((tenantId) => tenantId === caller.tenantId).length
  if (ownCount >= MONITORS_PER_TENANT_MAX || monitors.size >= MONITORS_MAX)
    throw new RedisError('ERR too many clients are running MONITOR', { limit: 'monitors' })
  connection.holdMessages()
  await new Monitor(connection).start()
}

class Monitor {
  readonly #connection: RedisConnection
  readonly #tenantId: number
  readonly #nodes: ReturnType<typeof clientsOf>
  /** The nodes that are being asked, by their addresses. This one has none. */
  readonly #followed = new Set<string | null>()
  /** ioredis fails if it reads the first line together with OK. */
  #pauseAfterReply: Promise<void> | undefined

  constructor(connection: RedisConnection) {
    this.#connection = connection
    this.#tenantId = connection.caller.tenantId
    this.#nodes = clientsOf(connection)
  }

  /** Resolves when the nodes have begun to keep the commands. */
  async start(): Promise<void> {
    const connection = this.#connection
    const { clock, monitors, services } = connection.deps
    const checks = clock.every(
      POLL_MS,
      () => (services.leaving.state === 'released' ? connection.finish() : void this.#followNewNodes()),
      { unref: true },
    )
    monitors.set(this, this.#tenantId)
    connection.monitor = {
      stop: () => {
        checks.cancel()
        monitors.delete(this)
        connection.monitor = null
      },
    }
    const begun = this.#followNewNodes()
    this.#pauseAfterReply = begun.then(() => delay(clock, POLL_MS))
    await begun
  }

  get #addresses(): (string | null)[] {
    const { monitors, replicator } = this.#connection.deps
    return monitors.has(this) ? [null, ...replicator.channel.otherAddresses()] : []
  }

  #followNewNodes(): Promise<unknown> {
    const added = this.#addresses.filter((address) => !this.#followed.has(address))
    return Promise.all(added.map((address) => new Promise<void>((onAsked) => void this.#follow(address, onAsked))))
  }

  /** Each node has its own loop, so that a silent one does not delay the others. */
  async #follow(address: string | null, onAsked: () => void): Promise<void> {
    const { deps } = this.#connection
    const node = address === null ? deps.nodeId : nodeAt(deps, address)
    const remark = (...words: string[]): FeedLine => [
      monitorLine(deps.clock.nowMs(), { db: 0, address: node, port: 0 }, words),
      'keys',
    ]
    let after: FeedPosition | undefined
    let wasSilent = false
    this.#followed.add(address)
    do {
      const page: FeedPage | undefined =
        address === null ? this.#nodes.here('monitor', { after }) : await this.#nodes.at(address, 'monitor', { after })
      onAsked()
      const hasRestarted = page !== undefined && after !== undefined && page.next.feedId !== after.feedId
      if (!wasSilent && (page === undefined || hasRestarted)) await this.#send([remark('(silent)')])
      if (page?.skippedCount) await this.#send([remark('(skipped)', String(page.skippedCount))])
      if (page?.lines.length) await this.#send(page.lines)
      after = page?.next ?? after
      wasSilent = page === undefined
      await delay(deps.clock, POLL_MS)
    } while (this.#addresses.includes(address))
    this.#followed.delete(address)
  }

  async #send(lines: readonly FeedLine[]): Promise<void> {
    const connection = this.#connection
    await this.#pauseAfterReply
    const caller = await connection.currentCaller().catch(() => null)
    if (!connection.deps.monitors.has(this)) return
    if (caller?.tenantId !== this.#tenantId || !mayMonitor(caller)) {
      connection.monitor?.stop()
      return connection.finish()
    }
    const isShown = visibleTo(caller)
    connection.sendMessage((out) => {
      for (const [text, content] of lines) out.status(isShown[content] ? text : withoutArguments(text))
    })
  }
}

function visibleTo(caller: Caller): Readonly<Record<Content, boolean>> {
  const messages = caller.grants.every(({ rules }) =>
    rules.some(({ permissions, topics }) => permissions.includes('subscribe') && topics === null),
  )
  const script = maySeeScripts(caller)
  return { keys: true, messages, script, 'script and messages': script && messages }
}
