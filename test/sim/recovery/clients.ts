// The clients of the recovery check. They keep a pool of connections, close one whose request has timed out, and try again on another.
import { must } from '../../../src/base/assert.ts'
import type { SimClock } from '../world/sim-clock.ts'
import type { Door } from '../world/sim-doors.ts'
import type { ClientSocket, SimPort } from '../world/sim-kernel.ts'
import type { SimNode } from '../world/sim-node.ts'
import { arrayOf } from '../world/sim-redis.ts'
import type { Words } from '../world/sim-redis.ts'
import type { Request } from './work.ts'

const ATTEMPTS_MAX = 3

export interface Account {
  readonly token: string
  readonly database: number
  /** Whether a Redis client waits for the reply to its login before it sends a command. */
  readonly awaitsLogin: boolean
}

/** `served`, or why not. */
type Outcome = string

/** Returns where the Redis reply at `from` ends, or Infinity if it is incomplete. */
function endOfReply(text: string, from: number): number {
  const lineEnd = text.indexOf('\r\n', from)
  if (lineEnd === -1) return Infinity
  const count = Number(text.slice(from + 1, lineEnd))
  let end = lineEnd + 2
  if (text[from] === '$' && count >= 0) end += count + 2
  for (let left = text[from] === '*' ? count : 0; left > 0; left -= 1) end = endOfReply(text, end)
  return end
}

/** Returns null while the replies are incomplete. */
function redisOutcome(text: string, replyCount: number): Outcome | null {
  let end = 0
  for (let left = replyCount; left > 0; left -= 1) end = endOfReply(text, end)
  return end > text.length ? null : (/^-\w+/m.exec(text)?.[0].slice(1) ?? 'served')
}

/** Returns null while the response is incomplete. */
function httpOutcome(text: string): Outcome | null {
  const headEnd = text.indexOf('\r\n\r\n')
  const bodyLength = Number(/content-length: (\d+)/i.exec(text)?.[1] ?? 0)
  if (headEnd === -1 || text.length < headEnd + 4 + bodyLength) return null
  const isServed = text.startsWith('HTTP/1.1 200') ? !text.includes('"error"') : text.includes('"KEY_NOT_FOUND"')
  return isServed ? 'served' : (/"error(?:_type)?":"(\w+)/.exec(text)?.[1] ?? 'error')
}

class Connection {
  isOpen = true
  readonly #door: Door
  readonly #account: Account
  readonly #socket: ClientSocket
  #isLoggedIn = false
  #received = ''
  #awaited: { outcomeOf(text: string): Outcome | null; done(outcome: Outcome): void } | undefined

  constructor(door: Door, port: SimPort, account: Account) {
    this.#door = door
    this.#account = account
    this.#socket = port.connect({
      onData: (text) => {
        const outcome = this.#awaited?.outcomeOf((this.#received += text)) ?? null
        if (outcome !== null) this.#finish(outcome)
      },
      onClose: () => this.close('closed'),
    })
  }

  send({ body, commands, path }: Request, done: (outcome: Outcome) => void): void {
    const { awaitsLogin, database, token } = this.#account
    if (this.#door === 'http') {
      const text = JSON.stringify(body)
      const headers = `Host: localhost\r\nAuthorization: Bearer ${token}\r\nContent-Length: ${text.length}`
      this.#awaited = { outcomeOf: httpOutcome, done }
      return this.#socket.send(`POST ${path} HTTP/1.1\r\n${headers}\r\n\r\n${text}`)
    }
    if (this.#isLoggedIn) return this.#sendCommands(commands, done)
    const login = [['AUTH', token], ...(database === 0 ? [] : [['SELECT', `${database}`]])]
    this.#isLoggedIn = true
    if (!awaitsLogin) return this.#sendCommands([...login, ...commands], done)
    this.#sendCommands(login, (outcome) => (outcome === 'served' ? this.#sendCommands(commands, done) : done(outcome)))
  }

  close(reason: Outcome): void {
    this.isOpen = false
    this.#socket.close()
    this.#finish(reason)
  }

  #sendCommands(commands: readonly Words[], done: (outcome: Outcome) => void): void {
    this.#awaited = { outcomeOf: (text) => redisOutcome(text, commands.length), done }
    this.#socket.send(commands.map(arrayOf).join(''))
  }

  #finish(outcome: Outcome): void {
    const awaited = this.#awaited
    ;[this.#awaited, this.#received] = [undefined, '']
    awaited?.done(outcome)
  }
}

export class ClientPool {
  /** How often attempts have had each outcome. */
  readonly outcomes = new Map<Outcome, number>()
  readonly #clock: SimClock
  readonly #account: Account
  readonly #nodes: readonly SimNode[]
  readonly #idle: Record<Door, Connection[]> = { http: [], redis: [] }

  /** New connections go to the first of `nodes` that runs. */
  constructor(clock: SimClock, nodes: readonly SimNode[], account: Account) {
    this.#clock = clock
    this.#nodes = nodes
    this.#account = account
  }

  send(door: Door, request: Request, timeoutMs: number, done: (isServed: boolean) => void, attempt = 1): void {
    const idle = this.#idle[door]
    while (idle.at(-1)?.isOpen === false) idle.pop()
    const connection = idle.pop() ?? new Connection(door, this.portOf(door), this.#account)
    const timer = this.#clock.after(timeoutMs, () => connection.close('timeout'))
    connection.send(request, (outcome) => {
      timer.cancel()
      this.outcomes.set(outcome, (this.outcomes.get(outcome) ?? 0) + 1)
      // A Redis client cannot tell whether its login has failed.
      if (outcome === 'served' || door === 'http') idle.push(connection)
      else connection.close(outcome)
      if (outcome === 'served' || attempt === ATTEMPTS_MAX) done(outcome === 'served')
      else this.send(door, request, timeoutMs, done, attempt + 1)
    })
  }

  closeIdle(): void {
    for (const idle of Object.values(this.#idle)) for (const connection of idle.splice(0)) connection.close('closed')
  }

  portOf(door: Door): SimPort {
    return must(this.#nodes.find(({ doors }) => doors !== null)?.doors?.[door], 'a node runs')
  }
}
