// Shows and edits values. Broken JSON is only accepted if the user insists.
import { jsonLanguage } from '@codemirror/lang-json'
import { useRef, useState } from 'preact/hooks'
import type { StoredValue } from '../client/stored-entry.ts'
import { Editor } from './editor.tsx'
import { indented, isJson, looksLikeJson } from './format.ts'
import { Button } from './parts.tsx'

export function ValueField({ text }: { readonly text: string }) {
  const [current, setCurrent] = useState(text)
  const area = useRef<HTMLDivElement>(null)
  const problem = jsonProblem(current)
  const format = (): void => {
    const field = area.current?.querySelector('textarea')
    if (field === null || field === undefined) return
    field.value = indented(current)
    field.dispatchEvent(new Event('input', { bubbles: true }))
  }
  return (
    <div
      ref={area}
      onInput={({ target }) =>
        target instanceof HTMLTextAreaElement && target.name === 'value' && setCurrent(target.value)
      }
    >
      <Editor label="Value" name="value" text={text} />
      {problem === null ? null : (
        <p role="status" class="problem">
          {problem}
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
  if (problem !== null && field('insist') === '') throw new Error(`${problem} Correct it, or choose “Save it anyway”.`)
  return field('value')
}

/** Where a text that seems to be JSON is broken. */
export function jsonProblem(text: string): string | null {
  if (!looksLikeJson(text) || isJson(text)) return null
  let brokenAt = text.length
  jsonLanguage.parser.parse(text).iterate({
    enter: ({ from, type }) => void (type.isError && (brokenAt = Math.min(brokenAt, from))),
  })
  return `This is not valid JSON. See line ${text.slice(0, brokenAt).split('\n').length}.`
}

/** What the user has typed, but not saved. It survives looking at something else and signing in again, but not a reload of the page. */
export interface FormDraft {
  readonly fields: Readonly<Record<string, string>>
  /** What the editor started with. Absent for a new key. */
  readonly start?: StoredValue | undefined
}

/** By form. The names include the entity, because the next user of this tab may have another one. */
export const drafts = new Map<string, FormDraft>()

addEventListener('beforeunload', (event) => {
  if (drafts.size > 0) event.preventDefault()
})

const LINE_BYTES = 16
const SHOWN_BYTES_MAX = 16 * 1024

/** Shows bytes that are not text, in the same way as hexdump. */
export function BinaryValue({ bytes }: { readonly bytes: Uint8Array }) {
  const lines: string[] = []
  for (let from = 0; from < Math.min(bytes.length, SHOWN_BYTES_MAX); from += LINE_BYTES) {
    const line = [...bytes.subarray(from, from + LINE_BYTES)]
    const hex = line.map((byte) => byte.toString(16).padStart(2, '0')).join(' ')
    const text = line.map((byte) => (byte >= 0x20 && byte < 0x7f ? String.fromCharCode(byte) : '.')).join('')
    lines.push(`${from.toString(16).padStart(6, '0')}  ${hex.padEnd(LINE_BYTES * 3)} ${text}`)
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
