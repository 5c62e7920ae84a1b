// The frame of the console: signing in, the navigation and the current page.
import '@picocss/pico/css/pico.min.css'
import 'uplot/dist/uPlot.min.css'
import './style.css'
import { Fragment, render } from 'preact'
import type { FunctionComponent } from 'preact'
import { useLayoutEffect, useRef } from 'preact/hooks'
import { messageOf } from '../base/errors.ts'
import { ClientError } from '../client/errors.ts'
import { ActivityPage } from './activity/activity-page.tsx'
import { linkTo, useView } from './address.ts'
import { AuditLogPage } from './admin/audit-page.tsx'
import { ClusterPage } from './admin/cluster-page.tsx'
import { EventsPage } from './events-page.tsx'
import { FilesPage } from './files-page.tsx'
import { nameText } from './format.ts'
import { ActionForm, FormWindows } from './forms.tsx'
import { CachePage, ValuesPage } from './key-values-page.tsx'
import { ApiKeysPage } from './keys-page.tsx'
import { OperatorsPage } from './admin/operators-page.tsx'
import { Shown, useLoaded } from './loaded.tsx'
import { Button, Problem } from './parts.tsx'
import { mayReadAll, mayUse } from './reach.ts'
import { ShownIdentity, may, openTenant } from './session.ts'
import type { Identity } from './session.ts'
import { checkSession, dismissNotice, signIn, signOut, useSession } from './sign-in.ts'
import { TenantsPage } from './admin/tenants-page.tsx'
import { Offers } from './undo.tsx'
import { UsagePage } from './usage-page.tsx'
import { WorkList } from './work.tsx'

interface Tab {
  readonly page: string
  readonly title: string
  readonly isFor: (identity: Identity) => boolean
  readonly Page: FunctionComponent<{ readonly identity: Identity }>
}

const isRoot = ({ kind }: Identity): boolean => kind === 'root'
const isOperator = (identity: Identity): boolean => isRoot(identity) || identity.role !== undefined
const TABS: readonly Tab[] = [
  { page: 'cluster', title: 'Cluster', isFor: isOperator, Page: ClusterPage },
  { page: 'tenants', title: 'Tenants', isFor: isOperator, Page: TenantsPage },
  { page: 'operators', title: 'Operators', isFor: isRoot, Page: OperatorsPage },
  { page: 'audit', title: 'Audit log', isFor: isOperator, Page: AuditLogPage },
  { page: 'values', title: 'Values', isFor: (identity) => mayUse(identity, 'value'), Page: ValuesPage },
  { page: 'cache', title: 'Cache', isFor: (identity) => mayUse(identity, 'cache'), Page: CachePage },
  { page: 'files', title: 'Files', isFor: (identity) => mayUse(identity, 'blob'), Page: FilesPage },
  {
    page: 'events',
    title: 'Events',
    isFor: (identity) => may(identity, 'subscribe') || may(identity, 'publish'),
    Page: EventsPage,
  },
  {
    page: 'activity',
    title: 'Activity',
    isFor: (identity) => mayReadAll(identity) && !identity.isSignedToken,
    Page: ActivityPage,
  },
  {
    page: 'keys',
    title: 'API keys',
    isFor: (identity) => may(identity, 'manage') && !isRoot(identity),
    Page: ApiKeysPage,
  },
  { page: 'usage', title: 'Usage', isFor: (identity) => !isOperator(identity), Page: UsagePage },
]

function App() {
  const { error, isLeaving = false, notice, user } = useSession()
  // Without a quorum, another key may still work.
  if (user === null || (user === undefined && error instanceof ClientError && error.facts.status === 503))
    return <SignIn notice={notice} error={error} />
  if (user === undefined) return error === undefined ? null : <Unreachable error={error} />
  return (
    <Fragment key={user.id}>
      <header class="top">
        <h1 class="brand">Insi</h1>
        <span class="identity" title={`Signed in as ${user.entity}`}>
          {nameText(user.entity)}
          {user.role && ` (${user.role})`}
        </span>
        <Button
          label="Sign out"
          class="small secondary outline"
          disabled={isLeaving}
          onClick={() => void signOut(user)}
        />
      </header>
      {notice === undefined ? null : (
        <p role="status" class="notice">
          {notice} <Button label="OK" class="small secondary" onClick={dismissNotice} />
        </p>
      )}
      {error === undefined ? null : (
        <p role="status" class="notice">
          This page may be outdated: {messageOf(error)}
        </p>
      )}
      <WorkList user={user} />
      {isLeaving ? null : <Content user={user} />}
    </Fragment>
  )
}

function Content({ user }: { readonly user: Identity }) {
  const { tenant = '' } = useView()
  return isRoot(user) && tenant !== '' ? <Tenant key={tenant} root={user} id={tenant} /> : <Pages identity={user} />
}

/** Shows root the data of a tenant. */
function Tenant({ id, root }: { readonly id: string; readonly root: Identity }) {
  const loaded = useLoaded((signal) => openTenant(root, id, signal), [id])
  const identity = loaded.value
  return (
    <>
      <p class="path">
        <a href={linkTo({ page: 'tenants', tenant: '' })}>← all tenants</a>
        {identity === undefined ? null : <strong>{nameText(identity.entity)}</strong>}
      </p>
      <Shown of={loaded} what="the tenant">
        {(opened) => <Pages identity={opened} />}
      </Shown>
    </>
  )
}

function Pages({ identity }: { readonly identity: Identity }) {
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
    <ShownIdentity.Provider value={identity}>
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
      <Offers />
    </ShownIdentity.Provider>
  )
}

function SignIn({ error, notice }: { readonly error: unknown; readonly notice: string | undefined }) {
  document.title = 'Insi'
  return (
    <main class="sign-in">
      <h1>Insi</h1>
      {notice === undefined ? null : (
        <p role="status" class="notice">
          {notice}
        </p>
      )}
      <Problem error={error} />
      <ActionForm label="Sign in" action={(field) => signIn(field('key'))}>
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

function Unreachable({ error }: { readonly error: unknown }) {
  return (
    <main class="sign-in">
      <h1>Insi</h1>
      <Problem error={error} />
      <Button label="Try again" onClick={checkSession} />
    </main>
  )
}

render(<App />, document.body)
