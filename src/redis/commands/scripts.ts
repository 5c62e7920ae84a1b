// The commands that run and load scripts.
import { must } from '../../base/assert.ts'
import { requireAllKeys } from '../../services/access/grants.ts'
import { word } from '../protocol/arguments.ts'
import { isError } from '../protocol/reply-writer.ts'
import type { RedisConnection } from '../session/connection.ts'
import { NO_KEYS, family, served } from './command.ts'
import type { Command, Commands, More } from './command.ts'
import { countedKeys, fail } from './options.ts'

const running = (script: 'text' | 'hash'): Command => ({
  arity: -3,
  access: 'script',
  script,
  keys: NO_KEYS,
  moreKeys: (args) => countedKeys(args.slice(1)),
})
const MANAGING: More = { access: 'script' }

export const SCRIPT_COMMANDS: Commands = {
  EVAL: running('text'),
  EVALSHA: running('hash'),
  EVAL_RO: running('text'),
  EVALSHA_RO: running('hash'),
  SCRIPT: family({
    // A thread compiles the text.
    LOAD: served(3, load, { ...MANAGING, argumentsMax: 2 }),
    EXISTS: served(-3, find, MANAGING),
    SHOW: served(3, show, MANAGING),
    FLUSH: served(-2, forget, MANAGING),
    KILL: served(2, () => fail('NOTBUSY No scripts in execution right now.'), MANAGING),
  }),
}

export const hashOf = (text: Buffer): string => text.toString('latin1', 0, 64).toLowerCase()

async function load(
  { caller, deps, dispatcher, memory, out }: RedisConnection,
  args: readonly Buffer[],
): Promise<void> {
  const text = must(args[2], 'the arity has been checked')
  memory.addKeys([text])
  const reply = await dispatcher.compile(text)
  if (isError(reply)) out.raw(reply)
  else out.bytes(deps.questions.loadScript(caller, text))
}

async function find({ caller, deps, out }: RedisConnection, [, , ...hashes]: readonly Buffer[]): Promise<void> {
  const found: boolean[] = []
  // One after the other, because each may ask all nodes.
  for (const hash of hashes) found.push((await deps.questions.scriptOf(caller, hashOf(hash))) !== undefined)
  out.array(found.length)
  for (const isFound of found) out.integer(Number(isFound))
}

async function show({ caller, deps, out }: RedisConnection, [, , hash]: readonly Buffer[]): Promise<void> {
  // A script can contain secrets, which a key that only runs it must not see.
  requireAllKeys(caller, 'manage')
  const text = await deps.questions.scriptOf(caller, hashOf(must(hash, 'the arity has been checked')))
  out.bytes(text ?? fail('NOSCRIPT No matching script.'))
}

async function forget({ caller, deps, out }: RedisConnection, [, , mode, more]: readonly Buffer[]): Promise<void> {
  if (more !== undefined || !['', 'ASYNC', 'SYNC'].includes(word(mode)))
    fail('ERR SCRIPT FLUSH only support SYNC|ASYNC option')
  requireAllKeys(caller, 'write')
  await deps.questions.forgetScripts(caller.tenantId)
  out.status('OK')
}
