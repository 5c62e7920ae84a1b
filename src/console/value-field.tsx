// Shows and edits values. Broken JSON is only accepted if the user insists.
import { useRef, useState } from 'preact/hooks'
import { PEER_VALUE_SIZE_BYTES_MAX } from '../base/peer-message-size.ts'
import { bytesOf } from '../client/bytes.ts'
import type { EncodedValue } from '../client/bytes.ts'
import type { StoredValue } from '../client/stored-entry.ts'
import { Editor } from './editor.tsx'
import { hexOf, indented } from './format.ts'
import { jsonProblem } from './json-problem.ts'
import { Button, CopyButton } from './parts.tsx'
import { perIdentity, useIdentity } from './session.ts'

export function ValueField({ text }: { readonly text: string }) {
  const [current, setCurrent] = useState(text)
  const area = useRef<HTMLDivElement>(null)
  const problem = jsonProblem(current)
  const format = (): void => {
    const field = area.current?.querySelector<HTMLInputElement>('[name=value]')
    if (field === null || field === undefined) return
    field.value = indented(current)
    field.dispatchEvent(new Event('input', { bubbles: true }))
  }
  return (
    <div
      ref={area}
      onInput={({ target }) =>
        target instanceof HTMLInputElement && target.name === 'value' && setCurrent(target.value)
      }
    >
      <Editor label="Value" name="value" text={text} marksProblem />
      {problem === null ? null : (
        <p role="status" class="problem">
          {problem.message}
          <label>
            <input type="checkbox" name="insist" /> Save it anyway
          </label>
        </p>
      )}
      {problem === null && indented(current) !== current ? (
        <Button label="Format" class="small secondary" onClick={format} />
      ) : null}
    </div>
  )
}

/** The text in the field. Throws if it is broken JSON and the user has not insisted. */
export function valueOf(field: (name: string) => string): string {
  const problem = jsonProblem(field('value'))
  if (problem !== null && field('insist') === '')
    throw new Error(`This is not valid JSON. Correct it, or choose “Save it anyway”.`)
  return field('value')
}

/** What the user has typed, but not saved. It survives looking at something else and signing in again, but not a reload of the page. */
export interface FormDraft {
  readonly fields: Readonly<Record<string, string>>
  /** What the editor started with. Absent for a new key. */
  readonly start?: StoredValue | undefined
}

const draftsOf = perIdentity(() => new Map<string, FormDraft>())

/** By form. */
export const useDrafts = (): Map<string, FormDraft> => draftsOf(useIdentity())

addEventListener('beforeunload', (event) => {
  if (draftsOf.all().some(({ size }) => size > 0)) event.preventDefault()
})

const SHOWN_CHARS_MAX = 16_000

/** Shows text in the editor, and anything else as bytes. */
export function Value({ entry }: { readonly entry: EncodedValue }) {
  if (entry.encoding !== undefined) return <BinaryValue bytes={bytesOf(entry)} />
  if (entry.value === '') return <p class="dim">The value is empty.</p>
  if (entry.value.length > PEER_VALUE_SIZE_BYTES_MAX) {
    return (
      <figure class="value">
        <Editor label="Value" text={entry.value.slice(0, SHOWN_CHARS_MAX)} />
        <figcaption>Only the beginning. Download it to see the rest.</figcaption>
      </figure>
    )
  }
  const problem = jsonProblem(entry.value)
  return (
    <>
      {problem === null ? null : <p class="problem">{problem.message}</p>}
      <figure class="value">
        <Editor label="Value" text={indented(entry.value)} marksProblem />
        <CopyButton text={entry.value} />
      </figure>
    </>
  )
}

const LINE_BYTES = 16
const SHOWN_BYTES_MAX = 16 * 1024

/** Shows bytes that are not text, in the same way as hexdump. */
export function BinaryValue({ bytes }: { readonly bytes: Uint8Array }) {
  const lines: string[] = []
  for (let from = 0; from < Math.min(bytes.length, SHOWN_BYTES_MAX); from += LINE_BYTES) {
    const line = [...bytes.subarray(from, from + LINE_BYTES)]
    const text = line.map((byte) => (byte >= 0x20 && byte < 0x7f ? String.fromCharCode(byte) : '.')).join('')
    lines.push(`${from.toString(16).padStart(6, '0')}  ${hexOf(line).padEnd(LINE_BYTES * 3)} ${text}`)
  }
  return (
    <figure class="value">
      <pre class="hex" tabIndex={0} aria-label="Value">
        {lines.join('\n')}
      </pre>
      {bytes.length > SHOWN_BYTES_MAX ? <figcaption>The first 16 KiB. Download it to see the rest.</figcaption> : null}
    </figure>
  )
}
