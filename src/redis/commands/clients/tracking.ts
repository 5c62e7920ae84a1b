// The subcommands of CLIENT for caches in clients.
import { TRACKED_PREFIXES_BYTES_MAX, TRACKED_PREFIXES_MAX } from '../../../contract/limits.ts'
import { textsOf, word } from '../../protocol/arguments.ts'
import { RedisError } from '../../protocol/errors.ts'
import { clientsOf } from '../../session/all-clients.ts'
import type { RedisConnection } from '../../session/connection.ts'
import { TrackedKeys } from '../../session/tracked-keys.ts'
import { Tracker } from '../../session/tracker.ts'
import type { Invalidation, TrackingOptions } from '../../session/tracker.ts'
import { acting, served } from '../command.ts'
import type { Commands } from '../command.ts'
import { fail, integerOf, lower, oneOf, upper } from '../options.ts'

const OFF_FIRST = 'before disabling tracking for this client, and then re-enabling it with a different mode.'

export const TRACKING_SUBCOMMANDS: Commands = {
  TRACKING: acting(-3, setTracking),
  CACHING: acting(3, ({ isInReply, tracker }, [, , given]) => {
    const mode = ['optin', 'optout'].find((one) => tracker?.options.flags.has(one))
    if (tracker === null || mode === undefined)
      fail(
        'ERR CLIENT CACHING can be called only when the client is in tracking mode with OPTIN or OPTOUT mode enabled',
      )
    const needed = oneOf(word(given), 'YES', 'NO') === 'YES' ? 'optin' : 'optout'
    if (mode !== needed)
      fail(`ERR CLIENT CACHING ${word(given)} is only valid when tracking is enabled in ${upper(needed)} mode.`)
    tracker.isOverridden = !isInReply
  }),
  GETREDIR: served(2, ({ out, tracker }) => out.integer(tracker?.options.redirectId ?? -1)),
  TRACKINGINFO: served(2, ({ out, tracker }) => {
    const { flags = [], prefixes = [], redirectId = -1 } = tracker?.options ?? {}
    const all = [tracker === null ? 'off' : 'on', ...flags]
    if (tracker?.isOverridden) all.push(all.includes('optin') ? 'caching-yes' : 'caching-no')
    if (tracker?.isRedirectBroken) all.push('broken_redirect')
    out.map(3)
    out.text('flags')
    out.set(all.length)
    for (const text of [...all, 'redirect']) out.text(text)
    out.integer(redirectId)
    out.text('prefixes')
    out.list(prefixes.map((one) => Buffer.from(one, 'latin1')))
  }),
}

function optionsOf(args: readonly string[], before: TrackingOptions | undefined): Omit<TrackingOptions, 'deliver'> {
  const [flags, added] = [new Set<string>(), [] as string[]]
  let redirectId = 0
  const rest = args.values()
  for (const text of rest) {
    const name = oneOf(text, 'REDIRECT', 'PREFIX', 'BCAST', 'OPTIN', 'OPTOUT', 'NOLOOP')
    if (name === 'REDIRECT') redirectId = integerOf(rest.next().value) || -1
    else if (name === 'PREFIX') added.push(rest.next().value ?? fail())
    else flags.add(lower(name))
  }
  const modes = ['optin', 'optout'].filter((one) => flags.has(one))
  if (added.length > 0 && !flags.has('bcast')) fail('ERR PREFIX option requires BCAST mode to be enabled')
  if (before && before.flags.has('bcast') !== flags.has('bcast'))
    fail(`ERR You can't switch BCAST mode on/off ${OFF_FIRST}`)
  if (flags.has('bcast') && modes.length > 0) fail('ERR OPTIN and OPTOUT are not compatible with BCAST')
  if (modes.length > 1) fail("ERR You can't use both OPTIN and OPTOUT")
  const prefixes = [
    ...new Set([...(before?.prefixes ?? []), ...(flags.has('bcast') && added.length === 0 ? [''] : added)]),
  ]
  if (prefixes.length > TRACKED_PREFIXES_MAX || prefixes.join('').length > TRACKED_PREFIXES_BYTES_MAX)
    throw new RedisError(
      `ERR a connection can track at most ${TRACKED_PREFIXES_MAX} prefixes, of ${TRACKED_PREFIXES_BYTES_MAX} bytes together`,
      { limit: 'trackedPrefixes' },
    )
  return { flags, prefixes, redirectId }
}

async function setTracking(connection: RedisConnection, args: readonly Buffer[]): Promise<void> {
  const [, state, ...others] = textsOf(args)
  if (oneOf(state, 'ON', 'OFF') === 'OFF') return connection.endTracking()
  if (!connection.client.canSendMore) fail('ERR CLIENT TRACKING does not work over HTTP. Use a Redis client')
  const { tenantId } = await connection.authenticated()
  const given = optionsOf(others, connection.tracker?.options)
  const deliver =
    given.redirectId === 0
      ? (names: Invalidation) => connection.invalidations.write(names)
      : await redirectTo(connection, given.redirectId)
  if (connection.isClosed) return
  const options = { ...given, deliver }
  const keys = (connection.tenant.trackedKeys ??= new TrackedKeys(connection.deps.services, tenantId))
  const tracker = (connection.tracker ??= new Tracker(connection, keys, options))
  Object.assign(tracker, { options, isOverridden: false, isRedirectBroken: false })
}

async function redirectTo(connection: RedisConnection, id: number): Promise<TrackingOptions['deliver']> {
  const { deps, restrictedId } = connection
  const { at, here } = clientsOf(connection)
  const target = { id, keyUuid: restrictedId, names: [], remoteId: undefined }
  const onAnswer = (isFound: boolean | undefined): void => {
    const { tracker } = connection
    if (isFound === true || tracker?.options.redirectId !== id || tracker.isRedirectBroken) return
    // A node that has not answered notices by itself that this connection is gone. RESP2 has no other way to tell the client.
    if (isFound === undefined || connection.out.version === 2) {
      connection.endTracking()
      return connection.finish()
    }
    tracker.isRedirectBroken = true

    connection.sendMessage((out) => {
      out.push(2)
      out.text('tracking-redir-broken')
      out.integer(id)
      return false
    })
  }
  if (here('invalidate', target)) return (names) => onAnswer(here('invalidate', { ...target, names }))

  const send = (address: string, names: Invalidation) =>
    at(address, 'invalidate', { ...target, names, remoteId: connection.id })
  const searches = deps.replicator.channel.otherAddresses().map(async (one) => ((await send(one, [])) ? one : fail()))
  const address = await Promise.any(searches).catch(() => fail('ERR The client ID you want redirect to does not exist'))
  return (names) => send(address, names).then(onAnswer)
}
