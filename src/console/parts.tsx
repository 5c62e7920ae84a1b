// Small components that all pages share.
import type { ComponentChildren, InputHTMLAttributes } from 'preact'
import { useCallback, useContext, useEffect, useLayoutEffect, useMemo, useRef, useState } from 'preact/hooks'
import type { Quota } from '../client/quotas.ts'
import type { EntityInsight } from '../contract/insight-routes.ts'
import { errorNotice, formatJson, nameText } from './format.ts'
import { oneAtATime } from './one-at-a-time.ts'
import { ShownIdentity, useIdentity } from './session.ts'
import { Progress, leave, startWork, textKeeperOf } from './work.tsx'
import type { Outcome, Run, Work } from './work.tsx'

const COPIED_SHOWN_MS = 1_500
/** A load that shows nothing new for this long is called slow. */
const SLOW_MS = 3_000
/** Each part of a JSON text is an element, and a browser needs minutes for a million of them. */
const FORMATTED_CHARS_MAX = 50_000

export interface Loaded<Value> {
  readonly value: Value | undefined
  /** Of the last load. The value is then that of an earlier one. */
  readonly error: unknown
  /** Whether a load has been waiting for several seconds. */
  readonly isSlow?: boolean | undefined
  /** Loads the value again. The old one remains until the new one has arrived. */
  readonly reload: () => void
}

/**
 * Loads a value, and again every `refreshMs` while the tab is visible. `load` can show a part of it before it has finished. When `inputs`
 * change, the old value is removed and a new one is loaded. Reloading does not interrupt a load in progress. Otherwise, a page that reloads
 * often would never show a slow response, or that there was none.
 */
export function useLoaded<Value>(
  load: (signal: AbortSignal, show: (value: Value) => void) => Promise<Value>,
  inputs: readonly unknown[],
  { refreshMs }: { readonly refreshMs?: number | undefined } = {},
): Loaded<Value> {
  const id = useMemo(() => ({}), inputs)
  const [state, setState] = useState<Partial<Loaded<Value>> & { readonly id?: object }>({})
  const start = useRef((): void => undefined)
  useEffect(() => {
    const closing = new AbortController()
    const { signal } = closing
    const update = (change: Partial<Loaded<Value>>): void => {
      if (!signal.aborted) setState((before) => ({ ...(before.id === id ? before : { id }), ...change }))
    }
    start.current = oneAtATime(async () => {
      if (signal.aborted) return
      let timer: ReturnType<typeof setTimeout> | undefined
      const wait = (): void => {
        clearTimeout(timer)
        timer = setTimeout(() => update({ isSlow: true }), SLOW_MS)
      }
      const show = (value: Value): void => {
        update({ value, error: undefined, isSlow: false })
        wait()
      }
      wait()
      await load(signal, show).then(show, (error: unknown) => update({ error, isSlow: false }))
      clearTimeout(timer)
    })
    start.current()
    return () => closing.abort()
  }, [id])
  const reload = useCallback(() => start.current(), [])
  useInterval(reload, refreshMs)
  useListener(document, 'visibilitychange', () => refreshMs === undefined || document.hidden || reload())
  const { error, isSlow, value } = state.id === id ? state : {}
  return { value, error, isSlow, reload }
}

interface ShownProps<Value> {
  readonly of: Loaded<Value>
  /** As in `Loading tenants …`. */
  readonly what: string
  /** Only called once there is a value, so that an error never looks like an empty list. */
  readonly children?: (value: Value) => ComponentChildren
}

/** Shows a loaded value, and says if it is still loading, could not be loaded, or may be outdated. */
export function Shown<Value>({ children, of: { error, isSlow = false, reload, value }, what }: ShownProps<Value>) {
  const hasFailed = error !== undefined
  return (
    <>
      <Problem error={error} />
      {value === undefined && !hasFailed ? <Loading what={what} /> : null}
      {hasFailed || isSlow ? (
        <p role="status" class="dim">
          {isSlow ? 'The cluster has not responded yet. ' : null}
          {value === undefined ? null : 'What you see may be outdated. '}
          {isSlow ? null : <Button label="Try again" class="small secondary" onClick={reload} />}
        </p>
      ) : null}
      {value === undefined ? null : children?.(value)}
    </>
  )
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
export function useInterval(action: () => void, intervalMs: number | undefined): void {
  useEffect(() => {
    if (intervalMs === undefined) return undefined
    const timer = setInterval(() => document.hidden || action(), intervalMs)
    return () => clearInterval(timer)
  }, [action, intervalMs])
}

export function Problem({ error }: { readonly error: unknown }) {
  if (error === undefined || error === null) return null
  return (
    <p role="alert" class="problem">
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

interface FormProps {
  /** Runs as work (see work.tsx), so it goes on when the form is gone. What it returns is shown until the user dismisses it. */
  readonly action: (field: (name: string) => string, work: Work) => Promise<Outcome>
  /** Called with all fields whenever the user changes one. */
  readonly onInput?: (fields: Readonly<Record<string, string>>) => void
  readonly label: string
  /** Names the action and what it applies to, such as `Restore shop`. Default: `label`. */
  readonly title?: string
  /** Whether the action heeds the signal of its work. */
  readonly canStop?: boolean
  readonly isDangerous?: boolean
  readonly isDisabled?: boolean
  /** Shown while the action is running. */
  readonly progress?: ComponentChildren
  readonly class?: string
  readonly children?: ComponentChildren
}

/** A form that shows how far its action is and why it failed. It cannot be submitted again while the action is running. */
export function ActionForm(props: FormProps & { readonly onState?: (state: Run['state']) => void }) {
  const [{ run }, setRun] = useState<{ readonly run?: Run }>({})
  const latest = useRef<Run>(undefined)
  const identity = useContext(ShownIdentity)
  useLayoutEffect(() => () => latest.current && leave(latest.current), [])
  const isBusy = run?.state === 'running'
  const submit = (event: SubmitEvent): void => {
    event.preventDefault()
    if (latest.current?.state === 'running' || props.isDisabled === true) return
    const form = event.currentTarget as HTMLFormElement
    const fields = fieldsOf(form)
    const show = (one: Run): void => {
      setRun(one.state === 'done' ? {} : { run: one })
      props.onState?.(one.state)
    }
    latest.current = startWork(
      identity,
      { title: props.title ?? props.label, canStop: props.canStop, typed: textsIn(form) },
      async (work) => props.action((name) => fields[name] ?? '', work),
      show,
    )
    show(latest.current)
  }
  return (
    <form
      class={props.class}
      onInput={({ currentTarget }) => props.onInput?.(fieldsOf(currentTarget))}
      onSubmit={submit}
    >
      {props.children}
      {isBusy ? props.progress : null}
      {run === undefined ? null : <Progress key={run} run={run} />}
      <Problem error={run?.error} />
      <button
        type="submit"
        class={props.isDangerous === true ? 'danger' : ''}
        aria-busy={isBusy}
        disabled={isBusy || props.isDisabled === true}
      >
        {props.label}
      </button>
    </form>
  )
}

function fieldsOf(form: HTMLFormElement): Readonly<Record<string, string>> {
  return Object.fromEntries([...new FormData(form)].map(([name, one]) => [name, typeof one === 'string' ? one : '']))
}

/** The hidden one belongs to an editor. */
const TEXT_FIELDS = 'textarea, input[type=hidden][aria-label], input:not([type]), input[type=text], input[type=number]'

/** The texts in a form, with their labels. */
function textsIn(form: Element): [label: string, text: string][] {
  return [...form.querySelectorAll<HTMLInputElement>(TEXT_FIELDS)]
    .filter(({ value }) => value !== '')
    .map(({ ariaLabel, labels, name, value }) => [ariaLabel ?? labels?.[0]?.firstChild?.textContent ?? name, value])
}

interface FormButtonProps extends FormProps {
  /** Text of the button that submits the form. Default: `label`. */
  readonly submit?: string
  /** For a form that starts with a draft. */
  readonly isOpenAtFirst?: boolean
  readonly onClose?: () => void
}

interface OpenWindow {
  /** Identifies one opening. */
  readonly id: object
  readonly form: FormButtonProps
  readonly hasDraft: boolean
}

let changeWindow: (change: (before?: OpenWindow) => OpenWindow | undefined) => void = () => undefined

/**
 * A button that opens a form in a modal window, which closes when the action has succeeded. The window stays if the button disappears, for
 * example with its row.
 */
export function FormButton({ class: className, isOpenAtFirst = false, ...form }: FormButtonProps) {
  const opened = useRef<object>(undefined)
  const open = (hasDraft: boolean): void => {
    const id = (opened.current = {})
    changeWindow(() => ({ id, form, hasDraft }))
  }
  useEffect(() => void (isOpenAtFirst && open(true)), [])
  useLayoutEffect(() => {
    if (opened.current !== undefined)
      changeWindow((before) => (before !== undefined && before.id === opened.current ? { ...before, form } : before))
  })
  return <Button label={form.label} class={className} onClick={() => open(false)} />
}

/** Shows the window of a FormButton. It must be removed when the page shows another identity. */
export function FormWindows() {
  const [shown, setShown] = useState<OpenWindow>()
  useLayoutEffect(() => void (changeWindow = setShown), [])
  if (shown === undefined) return null
  const close = (): void => {
    setShown((before) => (before?.id === shown.id ? undefined : before))
    shown.form.onClose?.()
  }
  return <FormWindow key={shown.id} {...shown} onClose={close} />
}

/** Asks before it discards what the user has typed. If it is removed without asking, as when the session ends, the list of work keeps that. */
function FormWindow({ form, hasDraft, ...props }: OpenWindow & { readonly onClose: () => void }) {
  const { label, submit = label, title = label } = form
  const state = useRef({ hasTyped: hasDraft, isBusy: false }).current
  const [isAsking, setAsking] = useState(false)
  const hasUnsent = (): boolean => state.hasTyped && !state.isBusy
  const onClose = (): void => {
    state.hasTyped = false
    props.onClose()
  }
  const identity = useIdentity()
  const area = useRef<HTMLDivElement>(null)
  useLayoutEffect(() => {
    const [keep, fields] = [textKeeperOf(identity), area.current]
    // A form with `onInput` has its own drafts.
    return () => void (hasUnsent() && fields && !form.onInput && keep({ title, typed: textsIn(fields) }))
  }, [])
  useListener(window, 'beforeunload', (event) => hasUnsent() && event.preventDefault())
  useListener(window, 'hashchange', () => hasUnsent() || onClose())
  const mayClose = (): boolean => {
    setAsking(hasUnsent())
    return !hasUnsent()
  }
  return (
    <Dialog title={title} mayClose={mayClose} onClose={onClose}>
      {isAsking ? (
        <p role="alert" class="problem refusal">
          Discard what you have typed? <Button label="Discard" class="small danger" onClick={onClose} />{' '}
          <Button label="Keep editing" class="small secondary" onClick={() => setAsking(false)} />
        </p>
      ) : null}
      <div ref={area} onInput={({ target }) => (state.hasTyped ||= (target as Element).matches(TEXT_FIELDS))}>
        <ActionForm
          {...form}
          label={submit}
          title={title}
          onState={(now) => {
            state.isBusy = now === 'running'
            setAsking(false)
            if (now === 'done') onClose()
          }}
        />
      </div>
    </Dialog>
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

export { saveFile } from './download.ts'
