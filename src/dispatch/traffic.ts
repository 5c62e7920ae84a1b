// Records a command in its tenant's hot keys and for MONITOR, and names the key and script of a slow one.
import { hash as digest } from 'node:crypto'
import { keptText } from '../base/kept-bytes.ts'
import { BRIEF_KEYS_MAX } from '../contract/limits.ts'
import type { CommandReport } from '../executor/command-reports.ts'
import { needsDatabase, onlyReads } from '../redis/commands/access.ts'
import type { TableEntry } from '../redis/commands/command.ts'
import { hashOf } from '../redis/commands/scripts.ts'
import { word } from '../redis/protocol/arguments.ts'
import type { RedisConnection } from '../redis/session/connection.ts'
import { REDACTED } from '../services/monitoring/command-feeds.ts'
import type { Content } from '../services/monitoring/command-feeds.ts'
import type { KeySampler } from '../services/monitoring/hot-keys.ts'
import { subjectOf } from '../services/monitoring/slow-commands.ts'
import type { Subject } from '../services/monitoring/slow-commands.ts'
import { nameOf } from '../state/database-keys.ts'
import type { Request } from './request.ts'

/** As in Valkey, MONITOR leaves out the commands of administrators. CONFIG SET can have a password. */
const UNSHOWN = /^(config|monitor|sentinel|slowlog|client\|(kill|list|unblock))(\||$)/
/** After the name and the hash or text, a script has the number of its keys. */
const FIRST_SCRIPT_KEY = 3
const SCRIPT_START_BYTES = 1024
/** The first line of a comment at the beginning. */
const FIRST_COMMENT = /^(?:#!.*)?\s*--(?:\[=*\[)?[\s*-]*([^\s\]].{0,79})/u

/** Every command that has run gets here, so this allocates nothing unless it is sampled or monitored. */
export function noteTraffic(
  connection: RedisConnection,
  request: Request,
  nowMs: number,
  report?: CommandReport,
): void {
  const { owner } = connection
  if (owner === null || (request.error !== null && request.transaction === undefined)) return
  const { feeds, hotKeys } = connection.deps.services.traffic
  if (needsDatabase(request.command.access)) sample(hotKeys.samplerOf(owner.tenantId, nowMs), request)
  if (!feeds.isWanted(owner.tenantId) || UNSHOWN.test(request.command.fullName)) return
  const { command, context } = request
  const { address, client, database, name } = connection
  // Live views have a name, but no address.
  const sender = { db: (command.access === null ? database : context).number, address: address || name }
  feeds.add(owner.tenantId, { ...sender, port: client.remoteAddress.port }, withoutSecrets(request), contentOf(command))
  if (report !== undefined) feeds.addCalls(owner.tenantId, report)
}

function sample(sampler: KeySampler, request: Request): void {
  const { args, command, context } = request
  const { access, keys, name, script } = command
  const isWrite = script === undefined ? !onlyReads(access) : !name.endsWith('_RO')
  if (script === undefined && command.moreKeys !== undefined) {
    for (const key of storedKeysOf(request)) if (sampler.wants()) sampler.add(context, nameOf(key), isWrite)
    return
  }
  const first = script === undefined ? keys[0] : FIRST_SCRIPT_KEY
  if (first === 0) return
  const last = lastKeyAt(request)
  for (let at = first; at <= last && at < BRIEF_KEYS_MAX; at += keys[2] || 1) {
    const key = args[at]
    if (key !== undefined && sampler.wants()) sampler.add(context, key, isWrite)
  }
}

function lastKeyAt({ args, command: { keys, script } }: Request): number {
  if (script !== undefined) return FIRST_SCRIPT_KEY + keyCountOf(args) - 1
  return keys[1] < 0 ? args.length + keys[1] : keys[1]
}

const keyCountOf = (args: readonly Buffer[]): number => Number(word(args[FIRST_SCRIPT_KEY - 1])) || 0

const storedKeysOf = ({ places, plan }: Request): Buffer[] =>
  (plan?.operations ?? places).flatMap((one) => ('key' in one ? one.key : []))

function withoutSecrets({ args, command }: Request): readonly (Buffer | string)[] {
  if (command.name !== 'AUTH' && command.name !== 'HELLO') return args
  // A client that gets the order of the options wrong must not reveal its API key either.
  const isPlain = (at: number): boolean =>
    at === 0 || (command.name === 'HELLO' && at <= 2 && /^([23]|AUTH|SETNAME)$/.test(word(args[at])))
  return args.map((one, at) => (isPlain(at) ? one : REDACTED))
}

function contentOf({ fullName, group, script }: TableEntry): Content {
  if (script === 'text' || fullName === 'script|load') return 'script'
  return group === 'pubsub' ? 'messages' : 'keys'
}

/** The first key of a slow command, and its script. */
export function subjectOfCommand({ caller, deps }: RedisConnection, request: Request): Subject {
  const { args, command, context } = request
  // SPUBLISH has its topic in the place of a key.
  if (!needsDatabase(command.access)) return {}
  const [, source] = args
  if (command.script === undefined || source === undefined) {
    const [stored] = command.keys[0] === 0 ? storedKeysOf(request) : []
    return subjectOf(context, command.keys[0] === 0 ? stored && nameOf(stored) : args[command.keys[0]])
  }
  const script = command.script === 'hash' ? hashOf(source) : digest('sha1', source)
  const text = command.script === 'hash' ? deps.questions.knownScriptOf(caller.tenantId, script) : source
  const comment = FIRST_COMMENT.exec(text?.toString('utf8', 0, SCRIPT_START_BYTES) ?? '')?.[1]
  return {
    ...subjectOf(context, keyCountOf(args) > 0 ? args[FIRST_SCRIPT_KEY] : undefined),
    ...(text !== undefined && { script }),
    scriptName: comment && keptText(comment.replace(/\]=*\].*/, '').trim()),
  }
}
