// The one way to run an action that takes time. It outlives its window and its page, and says how far it got and how it ended.
import type { ComponentChildren, VNode } from 'preact'
import { useEffect, useLayoutEffect, useState } from 'preact/hooks'
import type { AdminClient } from '../client/admin-client.ts'
import { ClientError, isErrorReply } from '../client/errors.ts'
import { errorNotice, nameText } from './format.ts'
import { ShownIdentity, clientsOf, perIdentity } from './session.ts'
import type { Identity } from './session.ts'

/** Most forms are done within this time, and a progress bar would only flicker. */
const QUICK_MS = 700

/** What an action gets. */
export interface Work {
  /** The client of the identity that began it. */
  readonly insi: AdminClient
  /** Aborted by Stop, and when the session ends. A write that is aborted can still take effect, so check it between writes. */
  readonly signal: AbortSignal
  /** Says how far it is, such as `Deleted 1,000 of 2,500 keys.` The last text stays if it fails or is stopped. */
  readonly report: (progress: ComponentChildren, share?: number) => void
}

/** What a successful action has to say, such as a count or a new API key. It is shown until the user dismisses it. */
export type Outcome = string | VNode | void

interface WorkOptions {
  /** Such as `Restore shop`. */
  readonly title: string
  /** Whether the action heeds its signal. */
  readonly canStop?: boolean | undefined
  /** What the user has typed for it, by label. It is shown if the action fails after its form has gone. */
  readonly typed?: readonly (readonly [label: string, text: string])[]
}

export interface Run extends WorkOptions {
  /** Absent while signing in. */
  readonly identity: Identity | undefined
  readonly stopping: AbortController
  state: 'running' | 'done' | 'stopped' | 'failed' | 'unknown' | 'unsent'
  /** The progress, and after a success the outcome. */
  text?: ComponentChildren
  /** From 0 to 1. */
  share?: number | undefined
  error?: unknown
  /** While its form shows it, the list does not. */
  hasForm: boolean
  /** Whether its form went away while it was running. */
  isLeft?: boolean
}

const runsOf = perIdentity(() => new Set<Run>())
const running = new Set<Run>()
const listeners = new Set<() => void>()

function changed(): void {
  for (const listener of listeners) listener()
}

addEventListener('beforeunload', (event) => {
  if (running.size > 0) event.preventDefault()
})

/** Starts an action, and shows it in the list. `onEnd` is for a form that shows it instead, until it calls `leave`. */
export function startWork(
  identity: Identity | undefined,
  options: WorkOptions,
  action: (work: Work) => Promise<Outcome>,
  onEnd?: (run: Run) => void,
): Run {
  const run: Run = {
    ...options,
    identity,
    stopping: new AbortController(),
    state: 'running',
    hasForm: onEnd !== undefined,
  }
  const runs = identity && runsOf(identity)
  const { signal } = run.stopping
  const report: Work['report'] = (text, share) => {
    if (run.state === 'running') Object.assign(run, { text, share })
    changed()
  }
  const finish = async (): Promise<void> => {
    try {
      run.text = (await action({ insi: (identity ?? clientsOf()).insi, signal, report })) ?? undefined
      run.state = 'done'
    } catch (error) {
      if (signal.aborted && error === signal.reason) run.state = 'stopped'
      else Object.assign(run, { state: isUnknown(error) ? 'unknown' : 'failed', error })
    }
    running.delete(run)
    const { hasForm, isLeft = false, state, text } = run
    // The page shows a success well enough, unless there is more to say. A form shows every other end itself.
    if (state === 'done' ? text === undefined && !isLeft : hasForm) runs?.delete(run)
    run.hasForm = false
    if (hasForm) onEnd?.(run)
    changed()
  }
  runs?.add(run)
  running.add(run)
  void finish()
  changed()
  return run
}

/** Hands an action over to the list, because its form is gone. */
export function leave(run: Run): void {
  run.hasForm = false
  // An action can remove its own form just before it ends.
  setTimeout(() => (run.isLeft = true))
  changed()
}

/** Returns a function that puts typed text into the list. Get it in advance, so that it does nothing after the user has signed out. */
export function textKeeperOf(identity: Identity): (options: WorkOptions) => void {
  const runs = runsOf(identity)
  return (options) => {
    runs.add({ ...options, identity, stopping: new AbortController(), state: 'unsent', hasForm: false })
    changed()
  }
}

export const isUnknown = (error: unknown): boolean =>
  (error instanceof ClientError && error.code === 'OUTCOME_UNKNOWN') || isErrorReply(error, 'outcomeUnknown')

/** Renders the component again whenever an action makes progress. */
function useChanges(): void {
  const [, setCount] = useState(0)
  useLayoutEffect(() => {
    const listener = (): void => setCount((count) => count + 1)
    listeners.add(listener)
    return () => void listeners.delete(listener)
  }, [])
}

const ENDS = {
  running: '',
  done: '',
  stopped: 'Stopped.',
  failed: '',
  unknown: 'The outcome is unknown.',
  unsent: 'This was not sent.',
}

/** How far an action is or got, and its Stop button. */
export function Progress({ run }: { readonly run: Run }) {
  useChanges()
  const { canStop = false, share, state, stopping, text } = run
  const [isQuick, setQuick] = useState(true)
  useEffect(() => {
    const timer = setTimeout(() => setQuick(false), QUICK_MS)
    return () => clearTimeout(timer)
  }, [])
  if (text === undefined && (state === 'failed' || (run.hasForm && isQuick))) return null
  const stop = (): void => {
    stopping.abort()
    changed()
  }
  return (
    <div role="status" class="progress">
      {state === 'running' ? (
        <progress aria-label="Progress" {...(share === undefined ? {} : { value: share })} />
      ) : null}
      {ENDS[state] === '' ? null : <strong>{ENDS[state]} </strong>}
      {text ?? (state === 'done' ? 'Done.' : null)}{' '}
      {state !== 'running' ? null : canStop ? (
        <button type="button" class="small secondary" disabled={stopping.signal.aborted} onClick={stop}>
          {stopping.signal.aborted ? 'Stopping …' : 'Stop'}
        </button>
      ) : (
        <small class="dim">This cannot be stopped.</small>
      )}
    </div>
  )
}

/** The actions of whoever is signed in, also those in the tenants that root has opened. They are stopped when the session ends. */
export function WorkList({ user }: { readonly user: Identity }) {
  useChanges()
  useLayoutEffect(() => () => running.forEach(({ stopping }) => stopping.abort()), [])
  const shown = runsOf.all().flatMap((runs) => [...runs].filter(({ hasForm }) => !hasForm))
  return (
    <section class="work" aria-label="Actions">
      {shown.map((run) => (
        <ShownIdentity.Provider key={run} value={run.identity}>
          <Item run={run} user={user} />
        </ShownIdentity.Provider>
      ))}
    </section>
  )
}

function Item({ run, user }: { readonly run: Run; readonly user: Identity }) {
  const { error, identity = user, state, title, typed = [] } = run
  const dismiss = (): void => {
    runsOf(identity).delete(run)
    changed()
  }
  return (
    <div class={state === 'failed' ? 'problem' : state === 'unknown' ? 'problem refusal' : 'notice'}>
      {state === 'running' ? null : (
        <button type="button" class="small secondary outline dismiss" onClick={dismiss}>
          Dismiss
        </button>
      )}
      <strong>{nameText(title)}</strong>
      {identity.id !== user.id ? <small class="dim"> in {nameText(identity.entity)}</small> : null}
      <Progress run={run} />
      {error === undefined ? null : <p role="alert">{errorNotice(error)}</p>}
      {state === 'running' || state === 'done' || typed.length === 0 ? null : (
        <details>
          <summary>What you entered</summary>
          {typed.map(([label, text]) => (
            <label key={label}>
              {label}
              <textarea readOnly value={text} />
            </label>
          ))}
        </details>
      )}
    </div>
  )
}
