// publish, subscribe, purge, shake.
import { InsiError } from '../../base/errors.ts'
import { Events, dataJsonOf, publishText } from '../../client/events.ts'
import { numberOf, parseVerbatim, rawTextOf } from '../../client/exact-json.ts'
import { PURGED_CODE, STREAM_ENDS } from '../../contract/stream-ends.ts'
import { integerFlag } from '../arguments.ts'
import { CommandFailure, argument, invalidArgument, succeed } from '../command.ts'
import type { CommandContext } from '../command.ts'
import { valueArgument } from '../file-input.ts'
import { timeText } from '../output.ts'
import type { Line } from '../output.ts'

export async function publish(context: CommandContext): Promise<void> {
  const data = await valueArgument(context, 1)
  if (typeof data !== 'string') throw invalidArgument('the data is not UTF-8. Encode it, for example with base64')
  await publishText(context.http(), argument(context, 0), data)
  succeed(context)
}

export async function subscribe(context: CommandContext): Promise<void> {
  const topic = argument(context, 0)
  const isTable = context.format === 'table'
  const { output } = context
  const interruption = context.interruption()
  const isForPeople = isTable && output.isTerminal
  if (!isForPeople) output.log('INFO', 'Attempting to subscribe to events', { topic })
  const subscription = await new Events(context.http()).subscribe(topic, {
    signal: interruption,
    // Scripts rely on the command ending with the connection.
    reconnectForMs: 0,
    since: integerFlag(context, 'since'),
  })
  if (isForPeople) output.print({ text: `Waiting for events on ${topic}. Ctrl-C ends this.`, color: 'bright-green' })
  else if (isTable) output.print({ text: 'Successfully connected to event stream.', color: 'bright-green' })
  for await (const event of subscription) {
    if (event.gap !== undefined) {
      const gap = { missed_after: event.gap.missedAfter, missed_through: event.gap.missedThrough }
      if (isTable) output.log('WARN', 'Events were missed', gap)
      else output.complain(JSON.stringify({ gap }))
      continue
    }
    const { emittedAt, id, plainTopic: emittedTo } = event
    const data = parseVerbatim(dataJsonOf(event))
    if (isForPeople) output.print(`${timeText(new Date(emittedAt))}  ${emittedTo}  ${JSON.stringify(data)}`)
    // Scripts expect this text, and Go's format.
    else if (isTable) output.print(`Received event on topic '${emittedTo}': Data=${renderEventData(data)}`)
    else output.print(JSON.stringify({ topic: emittedTo, data, emitted_at: emittedAt, id }))
  }
  // The value for --since to continue from here.
  const resume = { since: subscription.newestId }
  if (interruption.aborted && isForPeople) output.print(`To continue from here, add --since ${resume.since}`)
  else if (interruption.aborted) {
    output.log('INFO', 'Subscription cancelled gracefully.', resume)
  } else {
    const { code, reason } = await subscription.ended
    // Scripts expect 0 after a purge, a shake or a shutdown.
    if (code !== PURGED_CODE && reason !== STREAM_ENDS.stopping.reason) {
      const message = `the subscription was lost: ${reason || 'the connection has ended'}`
      const lines = [`Error: ${message}`, `To continue from here, add --since ${resume.since}`]
      throw new CommandFailure(lines, { cause: new InsiError('CONNECTION_LOST', message) })
    }
    output.log('INFO', 'Subscription process finished.', { code, ...(reason === '' ? {} : { reason }), ...resume })
  }
}

export async function purge(context: CommandContext): Promise<void> {
  const count = await new Events(context.http()).purge()
  showClosed(context, count, {
    some: `Successfully purged ${count} event subscription(s).`,
    none: 'No active event subscriptions found to purge.',
  })
}

export async function shake(context: CommandContext): Promise<void> {
  const count = await new Events(context.http()).shake()
  showClosed(context, count, {
    some: `Successfully shook ${count} event subscription(s) and reset counters.`,
    none: 'No active event subscriptions found to shake.',
  })
}

function showClosed(context: CommandContext, count: number, texts: { some: string; none: string }): void {
  const line: Line = count > 0 ? { text: texts.some, color: 'bright-green' } : { text: texts.none, color: 'yellow' }
  context.result([line], { disconnected_sessions: count })
}

const EXPONENT_FROM = 6
const EXPONENT_BELOW = -4

/** Go's default format, such as `text`, `12.5`, `true`, `<nil>`, `[1 a map[k:v]]`, `map[a:1 b:[1 2]]`; names sorted. */
export function renderEventData(data: unknown): string {
  if (data === null || data === undefined) return '<nil>'
  if (typeof data === 'number') return renderNumber(data)
  const source = rawTextOf(data)
  if (source !== undefined) {
    const value = numberOf(source)
    // Go's format would drop digits of the others.
    return typeof value === 'number' ? renderNumber(value) : source
  }
  if (Array.isArray(data)) return `[${data.map(renderEventData).join(' ')}]`
  if (typeof data === 'object') {
    const members = Object.entries(data).sort(([left], [right]) => (left < right ? -1 : 1))
    return `map[${members.map(([name, value]) => `${name}:${renderEventData(value)}`).join(' ')}]`
  }
  return typeof data === 'string' ? data : JSON.stringify(data)
}

/** Uses as few digits as possible. Exponents below -4 or above 5 are written as in `1e+06`. */
function renderNumber(value: number): string {
  if (value === 0) return Object.is(value, -0) ? '-0' : '0'
  const [digits = '', exponentText = '0'] = value.toExponential().split('e')
  const exponent = Number(exponentText)
  if (exponent >= EXPONENT_BELOW && exponent < EXPONENT_FROM) return String(value)
  const sign = exponent < 0 ? '-' : '+'
  return `${digits}e${sign}${String(Math.abs(exponent)).padStart(2, '0')}`
}
