// The commands that begin and end transactions.
import { GUARDED_COMMANDS_MAX } from '../../contract/limits.ts'
import { keyOf } from '../protocol/arguments.ts'
import type { RedisConnection } from '../session/connection.ts'
import { acting, served } from './command.ts'
import type { Commands, More } from './command.ts'
import { fail } from './options.ts'

const AT_ONCE: More = { flags: ['not-queued', 'not-over-http'] }

export const TRANSACTION_COMMANDS: Commands = {
  MULTI: acting(
    1,
    ({ transaction }) => (transaction.isOpen ? fail('ERR MULTI calls can not be nested') : transaction.open()),
    AT_ONCE,
  ),
  EXEC: served(
    1,
    ({ dispatcher, transaction }) => (transaction.isOpen ? dispatcher.exec() : fail('ERR EXEC without MULTI')),
    AT_ONCE,
  ),
  DISCARD: acting(
    1,
    ({ transaction }) => (transaction.isOpen ? transaction.end() : fail('ERR DISCARD without MULTI')),
    AT_ONCE,
  ),
  WATCH: acting(-2, watch, { ...AT_ONCE, access: 'get', keys: [1, -1, 1], argumentsMax: GUARDED_COMMANDS_MAX }),
  UNWATCH: acting(1, ({ transaction }) => transaction.end()),
}

async function watch(
  { caller, database, slicer, transaction }: RedisConnection,
  args: readonly Buffer[],
): Promise<void> {
  if (transaction.isOpen) fail('ERR WATCH inside MULTI is not allowed')
  const keys: Buffer[] = []
  await slicer.each(args.slice(1), (name) => keys.push(keyOf(name, database)))
  await transaction.watch(caller, database.space, keys, slicer)
}
