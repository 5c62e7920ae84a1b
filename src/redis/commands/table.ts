// All commands that compute their changes in the executor: those for collections and bits, and COPY, which may have to copy pages.
import { databaseNumberOf } from '../protocol/arguments.ts'
import { BIT_COMMANDS } from './bits.ts'
import { command } from './call.ts'
import type { CollectionCommand } from './call.ts'
import { HASH_COMMANDS } from './hashes.ts'
import { LIST_COMMANDS } from './lists.ts'
import { fail, oneOf } from './options.ts'
import { SET_COMMANDS } from './sets.ts'
import { SORTED_SET_COMMANDS } from './sorted-sets.ts'
import { STREAM_GROUP_COMMANDS } from './streams/group-commands.ts'
import { STREAM_READ_COMMANDS } from './streams/read-commands.ts'
import { STREAM_COMMANDS } from './streams/entry-commands.ts'

const COPY = command(
  -3,
  'cas',
  (call, [source = '', target = '', ...options]) => {
    let isReplaced = false
    let number: number | undefined
    for (let at = 0; at < options.length; at += 1) {
      if (oneOf(options[at], 'REPLACE', 'DB') === 'REPLACE') isReplaced = true
      else number = databaseNumberOf(Buffer.from(options[(at += 1)] ?? fail(), 'latin1'))
    }
    call.out.integer(Number(call.copy(source, target, { isReplaced, number })))
  },
  { keys: (args) => args.slice(0, 2) },
)

export const COLLECTION_COMMANDS: ReadonlyMap<string, CollectionCommand> = new Map(
  Object.entries({
    ...HASH_COMMANDS,
    ...LIST_COMMANDS,
    ...SET_COMMANDS,
    ...SORTED_SET_COMMANDS,
    ...STREAM_COMMANDS,
    ...STREAM_READ_COMMANDS,
    ...STREAM_GROUP_COMMANDS,
    ...BIT_COMMANDS,
    COPY,
  }),
)
