// The frame of the console: signing in, the navigation and the current page.
import '@picocss/pico/css/pico.min.css'
import 'uplot/dist/uPlot.min.css'
import './style.css'
import { Fragment, render } from 'preact'
import type { FunctionComponent } from 'preact'
import { useEffect, useLayoutEffect, useRef, useState } from 'preact/hooks'
import { messageOf } from '../base/errors.ts'
import { AdminClient } from '../client/admin-client.ts'
import { ClientError } from '../client/errors.ts'
import { isIssued } from '../contract/key-shapes.ts'
import { ActivityPage } from './activity/activity-page.tsx'
import { linkTo, useView } from './address.ts'
import { AuditLogPage } from './admin/audit-page.tsx'
import { ClusterPage } from './admin/cluster-page.tsx'
import { EventsPage } from './events-page.tsx'
import { FilesPage } from './files-page.tsx'
import { nameText } from './format.ts'
import { CachePage, ValuesPage } from './key-values-page.tsx'
import { ApiKeysPage } from './keys-page.tsx'
import { OperatorsPage } from './admin/operators-page.tsx'
import { ActionForm, Button, FormWindows, Problem, SIGNED_OUT, useInterval, useListener, useLoaded } from './parts.tsx'
import { insi, lookAt, may, mayList, otherTabs, impatient, signIn, signOut } from './session.ts'
import type { Identity } from './session.ts'
import { TenantsPage } from './admin/tenants-page.tsx'
import { showOffersOf } from './undo.tsx'
import { UsagePage } from './usage-page.tsx'
import { WorkList } from './work.tsx'

interface Tab {
  readonly page: string
  readonly title: string
  readonly isFor: (identity: Identity) => boolean
  readonly Page: FunctionComponent<{ readonly identity: Identity }>
}

const CHECK_INTERVAL_MS = 5_000

const isRoot = ({ kind }: Identity): boolean => kind === 'root'
const isOperator = (identity: Identity): boolean => isRoot(identity) || identity.role !== undefined
const TABS: readonly Tab[] = [
  { page: 'cluster', title: 'Cluster', isFor: isOperator, Page: ClusterPage },
  { page: 'tenants', title: 'Tenants', isFor: isOperator, Page: TenantsPage },
  { page: 'operators', title: 'Operators', isFor: isRoot, Page: OperatorsPage },
  { page: 'audit', title: 'Audit log', isFor: isOperator, Page: AuditLogPage },
  { page: 'values', title: 'Values', isFor: (identity) => mayList(identity, 'value'), Page: ValuesPage },
  { page: 'cache', title: 'Cache', isFor: (identity) => mayList(identity, 'cache'), Page: CachePage },
  { page: 'files', title: 'Files', isFor: (identity) => mayList(identity, 'blob'), Page: FilesPage },
  {
    page: 'events',
    title: 'Events',
    isFor: (identity) => may(identity, 'subscribe') || may(identity, 'publish'),
    Page: EventsPage,
  },
  { page: 'activity', title: 'Activity', isFor: ({ role }) => role === undefined, Page: ActivityPage },
  {
    page: 'keys',
    title: 'API keys',
    isFor: (identity) => may(identity, 'manage') && !isRoot(identity),
    Page: ApiKeysPage,
  },
  { page: 'usage', title: 'Usage', isFor: (identity) => !isOperator(identity), Page: UsagePage },
]

function App() {
  const { error, reload, value: identity } = useLoaded(whoAmI, [])
  const [signedIn, setSignedIn] = useState<Identity | null | undefined>(undefined)
  const [signOutError, setSignOutError] = useState<unknown>()
  useListener(window, SIGNED_OUT, () => setSignedIn(null))
  const current = signedIn === undefined ? identity : signedIn
  // Without a quorum, another key may still work.
  if (current === undefined && error instanceof ClientError && error.facts.status === 503)
    return <SignIn error={error} onDone={setSignedIn} />
  if (current === undefined) return error === undefined ? null : <Unreachable error={error} retry={reload} />
  if (current === null) return <SignIn error={signOutError} onDone={setSignedIn} />
  const leave = (): Promise<void> => {
    setSignOutError(undefined)
    return signOut()
      .catch(setSignOutError)
      .finally(() => setSignedIn(null))
  }
  return <Frame key={JSON.stringify(current)} identity={current} onChange={setSignedIn} onSignOut={leave} />
}

/** Null if the user is not signed in. */
async function whoAmI(): Promise<Identity | null> {
  try {
    return await insi.keys.own()
  } catch (error) {
    if (error instanceof ClientError && error.code === 'AUTHENTICATION_FAILED') return null
    throw error
  }
}

interface FrameProps {
  readonly identity: Identity
  /** Called with what the API key may do now. It can be another key, because all tabs share the session. */
  readonly onChange: (identity: Identity) => void
  readonly onSignOut: () => Promise<void>
}

function Frame({ identity, onChange, onSignOut }: FrameProps) {
  const [isLeaving, setLeaving] = useState(false)
  const { tenant = '' } = useView()
  const shownTenant = isRoot(identity) ? tenant : ''
  return (
    <>
      <header class="top">
        <h1 class="brand">Insi</h1>
        <span class="identity" title={`Signed in as ${identity.entity}`}>
          {nameText(identity.entity)}
          {identity.role && ` (${identity.role})`}
        </span>
        <Button
          label="Sign out"
          class="small secondary outline"
          disabled={isLeaving}
          onClick={() => {
            setLeaving(true)
            void onSignOut()
          }}
        />
      </header>
      {/* A page that notices the end of the session would offer to sign in before the cookie is deleted. */}
      {isLeaving ? null : (
        <>
          <Connection onChange={onChange} />
          <WorkList ownerId={JSON.stringify(identity)} />
          {shownTenant === '' ? <Pages identity={identity} /> : <Tenant key={shownTenant} id={shownTenant} />}
        </>
      )}
    </>
  )
}

/** Shows root the data of a tenant. */
function Tenant({ id }: { readonly id: string }) {
  const { error, value: identity } = useLoaded(() => lookAt(id), [id])
  // Before the pages of root appear again.
  useLayoutEffect(() => () => void lookAt(''), [])
  return (
    <>
      <p class="path">
        <a href={linkTo({ page: 'tenants', tenant: '' })}>← all tenants</a>
        {identity === undefined ? null : <strong>{nameText(identity.entity)}</strong>}
      </p>
      <Problem error={error} />
      {identity === undefined ? null : <Pages identity={identity} />}
    </>
  )
}

function Pages({ identity }: { readonly identity: Identity }) {
  useLayoutEffect(() => showOffersOf(identity.entity), [identity.entity])
  const view = useView()
  const tabs = TABS.filter((tab) => tab.isFor(identity))
  const tab = tabs.find(({ page }) => page === view['page']) ?? tabs[0]
  document.title = tab === undefined ? 'Insi' : `${tab.title} – Insi`
  const nav = useRef<HTMLElement>(null)
  // On phones, not all tabs fit.
  useLayoutEffect(() => {
    nav.current?.querySelector('[aria-current]')?.scrollIntoView({ block: 'nearest', inline: 'center' })
  }, [tab])
  return (
    <>
      <nav ref={nav} class="pages" aria-label="Pages">
        {tabs.map(({ page, title }) => (
          <Fragment key={page}>
            {page === 'values' && isRoot(identity) && <small>Root’s data:</small>}
            <a href={linkTo({ page })} aria-current={page === tab?.page ? 'page' : undefined}>
              {title}
            </a>
          </Fragment>
        ))}
      </nav>
      <main>
        {tab === undefined ? (
          <p>This API key may not read anything.</p>
        ) : (
          <tab.Page key={tab.page} identity={identity} />
        )}
      </main>
      <FormWindows />
    </>
  )
}

/** While the node cannot be reached, the pages still show what they loaded before. */
function Connection({ onChange }: Pick<FrameProps, 'onChange'>) {
  const { error, reload, value: identity } = useLoaded((signal) => new AdminClient(impatient).keys.own({ signal }), [])
  useInterval(reload, CHECK_INTERVAL_MS)
  useListener(otherTabs, 'message', reload)
  useEffect(() => {
    if (identity !== undefined) onChange(identity)
  }, [identity, onChange])
  if (error === undefined) return null
  if (error instanceof ClientError && error.code === 'AUTHENTICATION_FAILED') return <Problem error={error} />
  return (
    <p role="status" class="notice">
      This page may be outdated: {messageOf(error)}
    </p>
  )
}

function SignIn({ error, onDone }: { readonly error: unknown; readonly onDone: (identity: Identity) => void }) {
  // The user may have signed in there.
  useListener(otherTabs, 'message', () => {
    whoAmI().then(
      (identity) => identity === null || onDone(identity),
      () => undefined,
    )
  })
  return (
    <main class="sign-in">
      <h1>Insi</h1>
      <Problem error={error} />
      <ActionForm
        label="Sign in"
        action={async (field) =>
          onDone(await signIn(isIssued(field('key').trim()) ? field('key').trim() : field('key')))
        }
      >
        <label>
          API key
          <input name="key" type="password" autocomplete="current-password" spellcheck={false} required autofocus />
          <small>
            The API key of a tenant shows its data. An operator key or the root key (<code>insic root-key</code>) shows
            the cluster.
          </small>
        </label>
      </ActionForm>
    </main>
  )
}

function Unreachable({ error, retry }: { readonly error: unknown; readonly retry: () => void }) {
  return (
    <main class="sign-in">
      <h1>Insi</h1>
      <Problem error={error} />
      <Button label="Try again" onClick={retry} />
    </main>
  )
}

render(<App />, document.body)
