// COMMAND, which describes the table to clients.
import { REDIS_PATTERN_EFFORT_MAX } from '../../../contract/limits.ts'
import { word } from '../../protocol/arguments.ts'
import { globOf } from '../../protocol/glob.ts'
import { ReplyWriter } from '../../protocol/reply-writer.ts'
import { needsDatabase, onlyReads } from '../access.ts'
import { hasFlag, keyNamesOf, served } from '../command.ts'
import type { Command, Commands, TableEntry } from '../command.ts'
import { fail, oneOf } from '../options.ts'

type Table = ReadonlyMap<string, TableEntry>

export function describing(table: Table, lookUp: (args: readonly Buffer[]) => TableEntry): Command {
  const named = ([, , ...names]: readonly Buffer[]): (TableEntry | undefined)[] => {
    if (names.length === 0) return [...table.values()]
    return names.map((one) => {
      const [name = '', child] = word(one).split('|')
      return child === undefined ? table.get(name) : table.get(name)?.children?.get(child)
    })
  }
  const withKeys = (write: (out: ReplyWriter, key: Buffer, entry: TableEntry) => void): Command =>
    served(-3, ({ out }, [, , ...args]) => {
      const entry = table.has(word(args[0])) ? lookUp(args) : fail('ERR Invalid command specified')
      const keys = keyNamesOf(entry, args)
      if (keys.length === 0 && entry.script === undefined) fail('ERR The command has no key arguments')
      out.array(keys.length)
      for (const key of keys) write(out, key, entry)
    })
  const subcommands: Commands = {
    COUNT: served(2, ({ out }) => out.integer(table.size)),
    INFO: served(-2, ({ out }, args) => describe(out, named(args))),
    DOCS: served(-2, ({ out }, args) =>
      document(
        out,
        named(args).filter((one) => one !== undefined),
      ),
    ),
    LIST: served(-2, ({ out }, args) => {
      const all = [...table.values()].flatMap((one) => [one, ...childrenOf(one)])
      out.list(all.filter(filterOf(args)).map(({ fullName }) => fullName))
    }),
    GETKEYS: withKeys((out, key) => out.bytes(key)),
    GETKEYSANDFLAGS: withKeys((out, key, { access }) => {
      out.array(2)
      out.bytes(key)
      writeWords(out, onlyReads(access) ? ['RO', 'access'] : ['RW', 'access', 'update'])
    }),
  }
  return served(-1, ({ out }) => describe(out, [...table.values()]), { subcommands })
}

const childrenOf = ({ children }: TableEntry): TableEntry[] => [...(children?.values() ?? [])]

const namesOf = (facts: Readonly<Record<string, unknown>>): string[] => Object.keys(facts).filter((name) => facts[name])

const writes = ({ access }: TableEntry): boolean => needsDatabase(access) && !onlyReads(access) && access !== 'script'
const reads = ({ access, name, serve }: TableEntry): boolean => (onlyReads(access) && !serve) || name.endsWith('_RO')

function categoriesOf(one: TableEntry): string[] {
  const own = { generic: 'keyspace', 'sorted-set': 'sortedset', transactions: 'transaction', server: 'slow' }[one.group]
  return [...namesOf({ '@read': reads(one), '@write': writes(one), '@blocking': one.wait }), `@${own ?? one.group}`]
}

function filterOf([, , option, kind, value, more]: readonly Buffer[]): (one: TableEntry) => boolean {
  if (option === undefined) return () => true
  if (word(option) !== 'FILTERBY' || value === undefined || more !== undefined) fail()
  const [by, text] = [oneOf(word(kind), 'MODULE', 'ACLCAT', 'PATTERN'), word(value).toLowerCase()]
  const [matches, effort] = [globOf(text), { left: REDIS_PATTERN_EFFORT_MAX }]
  return (one) =>
    by === 'PATTERN' ? matches(one.fullName, effort) : by === 'ACLCAT' && categoriesOf(one).includes(`@${text}`)
}

function writeWords(out: ReplyWriter, words: readonly string[]): void {
  out.set(words.length)
  for (const one of words) out.status(one)
}

/** A request can name the same command many times, so each one is only encoded once. */
function writeEach<Entry>(
  out: ReplyWriter,
  entries: readonly Entry[],
  write: (out: ReplyWriter, one: Entry) => void,
): void {
  const [known, own] = [new Map<Entry, Buffer>(), new ReplyWriter()]
  own.version = out.version
  for (const one of entries) {
    if (!known.has(one)) write(own, one)
    const bytes = known.get(one) ?? own.take()
    known.set(one, bytes)
    out.raw(bytes)
  }
}

function describe(out: ReplyWriter, entries: readonly (TableEntry | undefined)[]): void {
  out.array(entries.length)
  writeEach(out, entries, describeOne)
}

function describeOne(out: ReplyWriter, one: TableEntry | undefined): void {
  if (one === undefined) return out.null()
  const flags = { write: writes(one), readonly: reads(one), blocking: one.wait, movablekeys: one.moreKeys }
  out.array(10)
  out.bytes(one.fullName)
  out.integer(one.arity)
  writeWords(out, namesOf({ ...flags, noscript: one.serve ?? one.script, no_auth: hasFlag(one, 'before-login') }))
  for (const position of one.keys) out.integer(position)
  // Tips and specifications of keys are for Redis Cluster.
  for (const words of [categoriesOf(one), [], []]) writeWords(out, words)
  describe(out, childrenOf(one))
}

function document(out: ReplyWriter, entries: readonly TableEntry[]): void {
  out.map(entries.length)
  writeEach(out, entries, documentOne)
}

function documentOne(out: ReplyWriter, one: TableEntry): void {
  out.bytes(one.fullName)
  out.map(one.children === null ? 3 : 4)
  for (const text of ['summary', 'As in Redis. See docs/REDIS.md.', 'group', one.group, 'arguments']) out.bytes(text)
  out.array(0)
  if (one.children === null) return
  out.bytes('subcommands')
  document(out, childrenOf(one))
}
