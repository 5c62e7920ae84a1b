// Small components that all pages share.
import type { ComponentChildren, InputHTMLAttributes } from 'preact'
import { useEffect, useLayoutEffect, useRef, useState } from 'preact/hooks'
import type { Quota } from '../client/quotas.ts'
import type { EntityInsight } from '../contract/insight-routes.ts'
import { errorNotice, formatJson, nameText } from './format.ts'

const COPIED_SHOWN_MS = 1_500
/** Each part of a JSON text is an element, and a browser needs minutes for a million of them. */
const FORMATTED_CHARS_MAX = 50_000

export function Problem({ error }: { readonly error: unknown }) {
  if (error === undefined || error === null) return null
  return (
    <p role="alert" class="problem">
      {errorNotice(error)}
    </p>
  )
}

/** A button that does not submit a form. */
export function Button({ label, ...attributes }: ButtonProps) {
  return (
    <button type="button" {...attributes}>
      {label}
    </button>
  )
}

interface ButtonProps {
  readonly label: string
  readonly class?: string | undefined
  readonly disabled?: boolean
  readonly 'aria-pressed'?: boolean
  readonly onClick: () => void
}

export function CopyButton({ text }: { readonly text: string }) {
  const [label, setLabel] = useState('Copy')
  const copy = (): void => {
    // Browsers only offer navigator.clipboard with HTTPS and on localhost. This works everywhere.
    const fill = (event: ClipboardEvent): void => {
      event.clipboardData?.setData('text/plain', text)
      event.preventDefault()
      event.stopPropagation()
    }
    addEventListener('copy', fill, true)
    const isCopied = document.execCommand('copy')
    removeEventListener('copy', fill, true)
    setLabel(isCopied ? 'Copied' : 'Not copied')
    setTimeout(() => setLabel('Copy'), COPIED_SHOWN_MS)
  }
  return <Button label={label} class="small secondary" onClick={copy} />
}

/** A modal window. Escape closes it, unless `mayClose` returns false. */
export function Dialog(props: {
  readonly title: string
  readonly mayClose?: () => boolean
  readonly onClose: () => void
  readonly children: ComponentChildren
}) {
  const dialog = useRef<HTMLDialogElement>(null)
  useLayoutEffect(() => {
    const opener = document.activeElement
    dialog.current?.showModal()
    // Browsers only give the focus back when a window is closed, not when it is removed.
    return () =>
      queueMicrotask(() => document.activeElement === document.body && (opener as HTMLElement | null)?.focus())
  }, [])
  // Browsers do not let a page refuse a second Escape, so the window opens again instead.
  const onClose = (): void => (props.mayClose?.() === false ? dialog.current?.showModal() : props.onClose())
  return (
    <dialog ref={dialog} onClose={onClose} aria-label={props.title}>
      <article>
        <header>
          <button type="button" aria-label="Close" class="close" onClick={() => dialog.current?.close()} />
          <strong>{nameText(props.title)}</strong>
        </header>
        {props.children}
      </article>
    </dialog>
  )
}

/** An input with a label above it. */
export function LabeledInput({ label, ...attributes }: InputHTMLAttributes & { readonly label: string }) {
  return (
    <label>
      {label}
      <input {...attributes} />
    </label>
  )
}

interface FilterProps {
  readonly label: string
  readonly placeholder?: string
  readonly value: string
  /** Called when the user has finished typing. */
  readonly onChange: (value: string) => void
}

/** A search field. Keeps what the user is typing while the page changes. */
export function Filter({ label, onChange, value, ...attributes }: FilterProps) {
  const [text, setText] = useState(value)
  useEffect(() => setText(value), [value])
  return (
    <input
      type="search"
      aria-label={label}
      spellcheck={false}
      value={text}
      onInput={({ currentTarget }) => setText(currentTarget.value)}
      onChange={({ currentTarget }) => onChange(currentTarget.value.trim())}
      {...attributes}
    />
  )
}

/** What a page shows when there is nothing yet: one sentence, and the first step. */
export function Empty({ title, children }: { readonly title: string; readonly children?: ComponentChildren }) {
  return (
    <div class="empty">
      <p>
        <strong>{nameText(title)}</strong>
      </p>
      {children}
    </div>
  )
}

/** Text, with indentation and colors if it is JSON that is not too long. */
export function Formatted({ text, isShort = false }: { readonly text: string; readonly isShort?: boolean }) {
  const parts = text.length > FORMATTED_CHARS_MAX ? undefined : formatJson(text)
  if (parts === undefined) return <>{text}</>
  return (
    <>
      {parts.map(([kind, part], at) => (
        <span key={at} class={`json-${kind}`}>
          {isShort ? part.replace(/^\n\s*/, ' ') : part}
        </span>
      ))}
    </>
  )
}

export type Facts = readonly (readonly [term: string, fact: ComponentChildren])[]

export function FactList({ facts }: { readonly facts: Facts }) {
  return (
    <dl class="facts">
      {facts.map(([term, fact]) => (
        <div key={term}>
          <dt>{term}</dt>
          <dd>{fact}</dd>
        </div>
      ))}
    </dl>
  )
}

interface TableProps {
  /** For screen readers. */
  readonly label: string
  readonly columns: readonly string[]
  /** Adds a last column for each row's actions. */
  readonly hasActions?: boolean
  /** On a narrow screen, each row becomes a card, whose cells are labeled with their `data-title`. */
  readonly hasCards?: boolean
  readonly children: ComponentChildren
}

export function Table({ children, columns, hasActions = false, hasCards = false, label }: TableProps) {
  return (
    // Can be focused, so that wide tables can be scrolled with the arrow keys.
    <div class={hasCards ? 'wide cards' : 'wide'} role="region" aria-label={label} tabIndex={0}>
      <table>
        <thead>
          <tr>
            {columns.map((column) => (
              <th key={column} scope="col">
                {column}
              </th>
            ))}
            {hasActions ? (
              <th scope="col">
                <span class="hidden">Actions</span>
              </th>
            ) : null}
          </tr>
        </thead>
        <tbody>{children}</tbody>
      </table>
    </div>
  )
}

interface UsageMeterProps {
  readonly title: string
  readonly resource: Exclude<keyof EntityInsight['usage']['usage'], 'apiKeys'>
  readonly of: EntityInsight['usage']
  readonly format: (value: number) => string
}

export function UsageMeter({ format, of: { limits, usage }, resource, title }: UsageMeterProps) {
  const limit = limits[resource === 'events' ? 'eventsPerDay' : resource]
  return <QuotaMeter title={title} used={usage[resource]} limit={limit} format={format} />
}

/** How much of a quota is used, as text and as a bar. */
export function QuotaMeter({ format, limit, title, used }: Quota) {
  if (limit === null) return <>{format(used)}</>
  return (
    <>
      {format(used)} <span class="dim">of {format(limit)}</span>
      <meter
        aria-label={title}
        min={0}
        max={Math.max(1, limit)}
        high={limit * 0.9}
        optimum={0}
        value={Math.min(used, limit)}
      />
    </>
  )
}

/** The same request in several languages. */
export function Snippets({ snippets }: { readonly snippets: Readonly<Record<string, string>> }) {
  return (
    <details class="snippets">
      <summary>Use it in your code</summary>
      {Object.entries(snippets).map(([language, text]) => (
        <figure key={language}>
          <figcaption>
            {language} <CopyButton text={text} />
          </figcaption>
          <pre>
            <code>{text}</code>
          </pre>
        </figure>
      ))}
    </details>
  )
}
