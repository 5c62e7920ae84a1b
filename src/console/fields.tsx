// Fields for a duration, a size and a count. They accept what the console shows, and know whether the user has changed them.
import { useState } from 'preact/hooks'
import { parseSizeBytes, parseTypedDurationMs } from '../base/amounts.ts'
import { sizeText } from '../client/monitoring.ts'
import { duration, number } from './format.ts'
import { LabeledInput } from './parts.tsx'

/** Returns the text in a field of a form. */
export type Fields = (name: string) => string

/** The words with which the console shows that there is no TTL or limit. */
const NONE = /^(?:|never|none|unlimited)$/i
/** Only commas between groups of three digits, because `1,5` can mean one and a half. */
const GROUPED_DIGITS = /^[1-9]\d{0,2}(?:,\d{3})+(?![\d,])/

const KINDS = {
  duration: {
    advice: 'a time above zero with its unit, such as 90s, 30m, 1.5h or 7d',
    shown: duration,
    parse: parseTypedDurationMs,
  },
  size: {
    advice: 'a size with its unit, such as 500 MiB or 2 GiB',
    shown: (bytes: number) => (parseSizeBytes(sizeText(bytes)) === bytes ? sizeText(bytes) : `${number(bytes)} B`),
    // A number without a unit could mean bytes or MiB, and there are no parts of a byte.
    parse: (text: string) => (/^\d+$|\.\d+ ?B$/.test(text) && text !== '0' ? undefined : parseSizeBytes(text)),
  },
  count: {
    advice: 'a whole number, such as 50 or 1,000',
    shown: number,
    parse: (text: string) => (/^\d+$/.test(text) && Number.isSafeInteger(Number(text)) ? Number(text) : undefined),
  },
} as const

/** A duration is in milliseconds, and a size in bytes. */
export interface Amount<Name extends string = string> {
  readonly name: Name
  readonly label: string
  readonly kind: keyof typeof KINDS
}

export const TTL: Amount<'ttl'> = { name: 'ttl', label: 'Expires in', kind: 'duration' }

interface AmountProps {
  readonly of: Amount
  /** What is stored now. Later values are ignored, so load it before you show the field. */
  readonly value?: number | null | undefined
  /** The text of a draft. */
  readonly typed?: string | undefined
  /** What an empty field means. */
  readonly placeholder: string
}

export function AmountField({ of: { kind, label, name }, placeholder, typed, value = null }: AmountProps) {
  const [before] = useState(value === null ? '' : KINDS[kind].shown(value))
  const [text] = useState(typed ?? before)
  return (
    <>
      <LabeledInput label={label} name={name} placeholder={placeholder} defaultValue={text} spellcheck={false} />
      <input type="hidden" name={`${name} before`} value={before} />
    </>
  )
}

/** The amount in a field, or null for none. Throws if it is invalid. */
export function amountOf(field: Fields, { kind, label, name }: Amount): number | null {
  const text = field(name).trim()
  if (NONE.test(text)) return null
  const amount = KINDS[kind].parse(text.replace(GROUPED_DIGITS, (digits) => digits.replaceAll(',', '')))
  if (amount === undefined) throw new Error(`In “${label}”, enter ${KINDS[kind].advice}.`)
  return amount
}

/** The amounts that the user has changed. Send only these, because the others may be rounded or outdated. */
export function changesOf<Name extends string>(
  field: Fields,
  amounts: readonly Amount<Name>[],
): { readonly [_ in Name]?: number | null } {
  const changed = amounts.filter(({ name }) => field(name).trim() !== field(`${name} before`))
  return Object.fromEntries(changed.map((amount) => [amount.name, amountOf(field, amount)])) as {
    [_ in Name]?: number | null
  }
}
