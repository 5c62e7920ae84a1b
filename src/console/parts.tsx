// Small components that all pages share.
import type { ComponentChildren, InputHTMLAttributes } from 'preact'
import { useCallback, useEffect, useLayoutEffect, useRef, useState } from 'preact/hooks'
import { ClientError } from '../client/errors.ts'
import type { EntityInsight } from '../contract/insight-routes.ts'
import { errorNotice, formatJson, nameText } from './format.ts'
import { oneAtATime } from './one-at-a-time.ts'

const COPIED_SHOWN_MS = 1_500
/** Each part of a JSON text is an element, and a browser needs minutes for a million of them. */
const FORMATTED_CHARS_MAX = 50_000

export interface Loaded<Value> {
  readonly value: Value | undefined
  readonly error: unknown
  /** Loads the value again. The old one remains until the new one has arrived. */
  readonly reload: () => void
}

/**
 * Loads a value. `load` can show a part of it before it has finished. When `inputs` change, the old value is removed and a new one is loaded. Reloading does not interrupt a load in progress.
 * Otherwise, a page that reloads often would never show a slow response, or that there was none.
 */
export function useLoaded<Value>(
  load: (signal: AbortSignal, show: (value: Value) => void) => Promise<Value>,
  inputs: readonly unknown[],
): Loaded<Value> {
  const [state, setState] = useState<{ readonly value?: Value; readonly error?: unknown }>({})
  const start = useRef((): void => undefined)
  useEffect(() => {
    const closing = new AbortController()
    const { signal } = closing
    start.current = oneAtATime(async () => {
      if (signal.aborted) return
      const show = (value: Value): void => void (signal.aborted || setState({ value }))
      await load(signal, show).then(
        show,
        (error: unknown) => signal.aborted || setState((before) => ({ ...before, error })),
      )
    })
    start.current()
    return () => {
      closing.abort()
      setState({})
    }
  }, inputs)
  const reload = useCallback(() => start.current(), [])
  return { value: state.value, error: state.error, reload }
}

/** Calls `listener` for every event of a type. */
export function useListener(target: EventTarget, type: string, listener: (event: Event) => void): void {
  const latest = useRef(listener)
  latest.current = listener
  // Subscribes only once. If another listener for the same event rendered this component again, a new subscription would miss that event.
  useLayoutEffect(() => {
    const call = (event: Event): void => latest.current(event)
    target.addEventListener(type, call)
    return () => target.removeEventListener(type, call)
  }, [target, type])
}

/** Whether the tab is visible. */
export function useVisibility(): boolean {
  const [isVisible, setVisible] = useState(!document.hidden)
  useListener(document, 'visibilitychange', () => setVisible(!document.hidden))
  return isVisible
}

/** Calls `action` every `intervalMs` while the tab is visible. */
export function useInterval(action: () => void, intervalMs: number): void {
  useEffect(() => {
    const timer = setInterval(() => document.hidden || action(), intervalMs)
    return () => clearInterval(timer)
  }, [action, intervalMs])
}

/** Dispatched when a request shows that the user is no longer signed in, for example because the API key was deleted. */
export const SIGNED_OUT = 'insi-signed-out'

export function Problem({ about, error }: { readonly about?: string; readonly error: unknown }) {
  const isSignedOut = error instanceof ClientError && error.code === 'AUTHENTICATION_FAILED'
  useEffect(() => {
    if (isSignedOut) dispatchEvent(new Event(SIGNED_OUT))
  }, [isSignedOut])
  if (error === undefined || error === null) return null
  return (
    <p role="alert" class="problem">
      {about === undefined ? null : <strong>{nameText(about)}: </strong>}
      {errorNotice(error)}
    </p>
  )
}

export function Loading({ what }: { readonly what: string }) {
  return <p aria-busy="true">Loading {what} …</p>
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
  const [isCopied, setCopied] = useState(false)
  const copy = async (): Promise<void> => {
    await navigator.clipboard.writeText(text)
    setCopied(true)
    setTimeout(() => setCopied(false), COPIED_SHOWN_MS)
  }
  return <Button label={isCopied ? 'Copied' : 'Copy'} class="small secondary" onClick={() => void copy()} />
}

/** A modal window. Escape closes it. */
export function Dialog(props: {
  readonly title: string
  readonly onClose: () => void
  readonly children: ComponentChildren
}) {
  const dialog = useRef<HTMLDialogElement>(null)
  useLayoutEffect(() => dialog.current?.showModal(), [])
  return (
    <dialog ref={dialog} onClose={props.onClose} aria-label={props.title}>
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

interface FormProps {
  readonly action: (field: (name: string) => string) => Promise<void>
  /** Called with all fields whenever the user changes one. */
  readonly onInput?: (fields: Readonly<Record<string, string>>) => void
  readonly label: string
  readonly isDangerous?: boolean
  readonly isDisabled?: boolean
  /** Shown while the action is running. */
  readonly progress?: ComponentChildren
  readonly class?: string
  readonly children?: ComponentChildren
}

/** A form that shows why its action failed, and cannot be submitted again while the action is running. */
export function ActionForm(props: FormProps) {
  const [state, setState] = useState<{ readonly isBusy: boolean; readonly error?: unknown }>({ isBusy: false })
  const submit = async (event: SubmitEvent): Promise<void> => {
    event.preventDefault()
    const fields = fieldsOf(event.currentTarget as HTMLFormElement)
    setState({ isBusy: true })
    try {
      await props.action((name) => fields[name] ?? '')
      setState({ isBusy: false })
    } catch (error) {
      setState({ isBusy: false, error })
    }
  }
  return (
    <form
      class={props.class}
      onInput={({ currentTarget }) => props.onInput?.(fieldsOf(currentTarget))}
      onSubmit={(event) => void submit(event)}
    >
      {props.children}
      {state.isBusy ? props.progress : null}
      <Problem error={state.error} />
      <button
        type="submit"
        class={props.isDangerous === true ? 'danger' : ''}
        aria-busy={state.isBusy}
        disabled={state.isBusy || props.isDisabled === true}
      >
        {props.label}
      </button>
    </form>
  )
}

function fieldsOf(form: HTMLFormElement): Readonly<Record<string, string>> {
  return Object.fromEntries([...new FormData(form)].map(([name, one]) => [name, typeof one === 'string' ? one : '']))
}

interface FormButtonProps extends FormProps {
  /** Title of the window. Default: `label`. */
  readonly title?: string
  /** Text of the button that submits the form. Default: `label`. */
  readonly submit?: string
  readonly isOpenAtFirst?: boolean
  readonly onClose?: () => void
}

/** A button that opens a form in a modal window. The window closes when the action has succeeded. */
export function FormButton({ action, class: className, isOpenAtFirst = false, onClose, ...props }: FormButtonProps) {
  const { label, submit = label, title = label, ...form } = props
  const [isOpen, setOpen] = useState(isOpenAtFirst)
  const close = (): void => {
    setOpen(false)
    onClose?.()
  }
  return (
    <>
      <Button label={label} class={className} onClick={() => setOpen(true)} />
      {isOpen ? (
        <Dialog title={title} onClose={close}>
          <ActionForm {...form} label={submit} action={(field) => action(field).then(close)} />
        </Dialog>
      ) : null}
    </>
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

export type Facts = readonly (readonly [term: string, fact: string])[]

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
  readonly resource: keyof EntityInsight['usage']['usage']
  readonly of: EntityInsight['usage']
  readonly format: (value: number) => string
}

/** How much of a quota is used, as text and as a bar. */
export function UsageMeter({ format, of: { limits, usage }, resource, title }: UsageMeterProps) {
  const used = usage[resource]
  const limit = limits[resource === 'events' ? 'eventsPerDay' : resource]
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

/** Saves something as a file on the user's computer. */
export function saveFile(name: string, ...content: readonly BlobPart[]): void {
  const link = document.createElement('a')
  link.href = URL.createObjectURL(new Blob([...content]))
  link.download = name
  link.click()
  URL.revokeObjectURL(link.href)
}
