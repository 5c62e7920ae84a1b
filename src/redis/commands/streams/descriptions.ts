// XINFO, which describes a stream, its groups and their consumers.
import { shownTime } from '../../../base/clock-ahead.ts'
import type { Call } from '../call.ts'
import { DEPENDS_ON_TIME, command, family } from '../command.ts'
import type { More } from '../command.ts'
import { NO_SUCH_KEY, fail, firstOf, integerOf, shown, upper } from '../options.ts'
import { Group, UNKNOWN, groupsOf, noGroup } from './group.ts'
import { Stream, replyEntries, replyEntry, textOfId, textOfKey } from './stream.ts'

/** How many entries, and pending entries of each group and consumer, FULL lists by default. */
const FULL_COUNT = 10
const SECOND: More = { keys: [2, 2, 1] }

/** A function writes its own reply. */
type Fact = number | string | undefined | (() => void) | Fact[] | { readonly [name: string]: Fact }

function reply(call: Call, fact: Fact): void {
  if (typeof fact === 'function') fact()
  else if (typeof fact === 'number') call.out.integer(fact)
  else if (typeof fact !== 'object') call.text(fact)
  else {
    if (Array.isArray(fact)) call.out.array(fact.length)
    else call.out.map(Object.keys(fact).length)
    for (const one of Array.isArray(fact) ? fact : Object.entries(fact).flat()) reply(call, one)
  }
}

const describing = (arity: number, factsOf: (call: Call, stream: Stream, args: readonly string[]) => Fact) =>
  command(
    arity,
    'get',
    (call, args) => {
      const stream = new Stream(call, args[1])
      reply(call, stream.collection.exists ? factsOf(call, stream, args) : fail(NO_SUCH_KEY))
    },
    SECOND,
  )

const groupsIn = (stream: Stream): Group[] => Array.from(groupsOf(stream).range(), ([name]) => new Group(stream, name))

function streamFacts(call: Call, stream: Stream, [subcommand, , ...options]: readonly string[]): Fact {
  const { details, entries } = stream
  const facts = {
    length: entries.count,
    // Clients expect these.
    'radix-tree-keys': 0,
    'radix-tree-nodes': 0,
    'last-generated-id': textOfId(details.lastId),
    'max-deleted-entry-id': textOfId(details.deletedId),
    'entries-added': details.addedCount,
    'recorded-first-entry-id': textOfId(stream.firstId),
  }
  if (options.length === 0) {
    const [first, last] = [entries.at(0), entries.at(entries.count - 1)].map(
      (entry) => entry && (() => replyEntry(call, entry)),
    )
    return { ...facts, groups: groupsOf(stream).count, 'first-entry': first, 'last-entry': last }
  }
  if (upper(options[0]) !== 'FULL' || (options.length > 1 && (options.length !== 3 || upper(options[1]) !== 'COUNT')))
    fail(`ERR unknown subcommand or wrong number of arguments for '${shown(subcommand)}'. Try XINFO HELP.`)
  const given = integerOf(options[2] ?? '-1')
  const count = given < 0 ? FULL_COUNT : given || Number.POSITIVE_INFINITY
  return {
    ...facts,
    entries: () => replyEntries(call, firstOf(entries.range(), count)),
    groups: groupsIn(stream).map((group) => () => reply(call, fullFacts(call, group, count))),
  }
}

function positionFacts({ lag, position: { lastId, readCount } }: Group) {
  return {
    'last-delivered-id': textOfId(lastId),
    'entries-read': readCount === UNKNOWN ? undefined : readCount,
    lag,
  }
}

function fullFacts({ clockAheadMs }: Call, group: Group, count: number): Fact {
  const pendingOf = (consumer?: string) => ({
    'pel-count': group.pendingCount(consumer),
    pending: firstOf(group.pending({ consumer }), count).map((one) => [
      textOfKey(one.key),
      ...(consumer === undefined ? [one.consumer] : []),
      shownTime(one.deliveredMs, clockAheadMs),
      one.deliveryCount,
    ]),
  })
  const consumers = group.consumers.map(({ activeMs, name, seenMs }) => ({
    name,
    'seen-time': shownTime(seenMs, clockAheadMs),
    'active-time': shownTime(activeMs, clockAheadMs),
    ...pendingOf(name),
  }))
  return { name: group.name, ...positionFacts(group), ...pendingOf(), consumers }
}

function consumerFacts({ nowMs }: Call, stream: Stream, [, key, groupName]: readonly string[]): Fact {
  const group = new Group(stream, groupName)
  if (!group.exists) noGroup(key, groupName)
  const since = (ms: number): number => (ms === UNKNOWN ? UNKNOWN : Math.max(0, Math.floor(nowMs) - ms))
  return group.consumers.map(({ activeMs, name, seenMs }) => ({
    name,
    pending: group.pendingCount(name),
    idle: since(seenMs),
    inactive: since(activeMs),
  }))
}

export const XINFO = family({
  STREAM: describing(-3, streamFacts),
  GROUPS: describing(3, (_, stream) =>
    groupsIn(stream).map((group) => ({
      name: group.name,
      consumers: group.consumerCount,
      pending: group.pendingCount(),
      ...positionFacts(group),
    })),
  ),
  CONSUMERS: { ...describing(4, consumerFacts), ...DEPENDS_ON_TIME },
})
