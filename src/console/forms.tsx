// Forms, on the page or in a window. They run their action as work, and never lose what the user has typed.
import type { ComponentChildren } from 'preact'
import { useContext, useEffect, useLayoutEffect, useRef, useState } from 'preact/hooks'
import { useListener } from './listeners.ts'
import { Button, Dialog, Problem } from './parts.tsx'
import { ShownIdentity, useIdentity } from './session.ts'
import { Progress, leave, startWork, textKeeperOf } from './work.tsx'
import type { Outcome, Run, Work } from './work.tsx'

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
  // A success closes the window, so more text would be lost. Disabled fields would lose the focus.
  const refuseIfBusy = (event: Event): void => void (state.isBusy && event.preventDefault())
  return (
    <Dialog title={title} mayClose={mayClose} onClose={onClose}>
      {isAsking ? (
        <p role="alert" class="problem refusal">
          Discard what you have typed? <Button label="Discard" class="small danger" onClick={onClose} />{' '}
          <Button label="Keep editing" class="small secondary" onClick={() => setAsking(false)} />
        </p>
      ) : null}
      <div
        ref={area}
        onInput={({ target }) => (state.hasTyped ||= (target as Element).matches(TEXT_FIELDS))}
        onBeforeInputCapture={refuseIfBusy}
        onPasteCapture={refuseIfBusy}
        onDropCapture={refuseIfBusy}
      >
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
