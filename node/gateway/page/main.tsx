import './style.css'
import { signal } from '@preact/signals'
import { render, type VNode } from 'preact'
import { useEffect } from 'preact/hooks'
import { linkTo, place } from './address.ts'
import { AllDeadLetters, StoredDeadLetters } from './all-dead-letters.tsx'
import { ApiError, codeInAddress, enter, signOut } from './api.ts'
import { Clients } from './clients.tsx'
import { Consumers } from './consumers.tsx'
import { Events } from './events.tsx'
import { Exchange, Exchanges } from './exchanges.tsx'
import { Find, FindField } from './find.tsx'
import { Group } from './group.tsx'
import { Groups } from './groups.tsx'
import icon from './icon.svg'
import { Link, Links } from './links.tsx'
import { Log } from './log.tsx'
import { LogGroup } from './log-group.tsx'
import { Logs } from './logs.tsx'
import { isAdministrator, me, seesCluster } from './me.ts'
import { Namespace, Namespaces } from './namespaces.tsx'
import { Overview } from './overview.tsx'
import { Peers } from './peers.tsx'
import { Queue } from './queue.tsx'
import { Queues } from './queues.tsx'
import { readable } from './readable.ts'
import { OneRecord } from './record.tsx'
import { Schedules } from './schedules.tsx'
import { Schema, Schemas } from './schemas.tsx'
import { Settings } from './settings.tsx'
import { SignIn } from './sign-in.tsx'
import { notice, say, trouble, useIdentity, useStatus, whyEnded } from './state.ts'
import { nameText } from './stored-name.ts'
import { Subjects } from './subjects.tsx'
import { shortId } from './text.ts'
import { Topic } from './topic.tsx'
import { Topics } from './topics.tsx'
import { User } from './user.tsx'
import { Users } from './users.tsx'
import { Webhooks } from './webhooks.tsx'

/**
 * The views, in the order of the navigation bar. Each function receives the segments of the address that follow the
 * view's name. For `#/peers/ID`, that is `[ID]`.
 */
const views: Record<string, (names: (string | undefined)[]) => VNode> = {
  overview: () => <Overview />,
  peers: ([id]) => <Peers id={id} />,
  links: ([name]) => (name === undefined ? <Links /> : <Link key={name} name={name} />),
  topics: ([name]) => (name === undefined ? <Topics /> : <Topic key={name} name={name} />),
  queues: ([name]) => (name === undefined ? <Queues /> : <Queue key={name} name={name} />),
  'dead-letters': ([name]) => (name === undefined ? <AllDeadLetters /> : <StoredDeadLetters key={name} name={name} />),
  exchanges: ([name]) => (name === undefined ? <Exchanges /> : <Exchange key={name} name={name} />),
  logs([name, , group]) {
    if (name === undefined) return <Logs />
    return group === undefined ? (
      <Log key={name} name={name} />
    ) : (
      <LogGroup key={`${name}/${group}`} log={name} name={group} />
    )
  },
  groups: ([topic, name]) =>
    topic === undefined || name === undefined ? (
      <Groups />
    ) : (
      <Group key={`${topic}/${name}`} topic={topic} name={name} />
    ),
  subjects: ([part]) => <Subjects part={part} />,
  schemas: ([namespace, subject, version]) =>
    namespace === undefined || subject === undefined ? (
      <Schemas />
    ) : (
      <Schema key={`${namespace} ${subject}`} {...{ namespace, subject, version }} />
    ),
  schedules: () => <Schedules />,
  webhooks: () => <Webhooks />,
  consumers: () => <Consumers />,
  clients: () => <Clients />,
  users: ([name]) => (name === undefined ? <Users /> : <User key={name} name={name} />),
  namespaces: ([name]) => (name === undefined ? <Namespaces /> : <Namespace key={name} name={name} />),
  events: () => <Events />,
  settings: () => <Settings />,
}

function isShown(view: string): boolean {
  return view === 'users'
    ? isAdministrator()
    : seesCluster() || !['peers', 'links', 'events', 'settings', 'records'].includes(view)
}

function viewOf(view: string, names: string[]): VNode | undefined {
  if (!isShown(view)) return <p>Your user may not see this view.</p>
  if (view === 'find') return <Find />
  if (view === 'records') return <OneRecord key={names.join('/')} id={names.join('/')} />
  return Object.hasOwn(views, view) ? views[view]?.(names) : <Overview />
}

const themes = ['auto', 'light', 'dark'] as const
const theme = signal<(typeof themes)[number]>((localStorage.getItem('theme') as 'light' | null) ?? 'auto')

function setTheme(next: (typeof themes)[number]): void {
  theme.value = next
  localStorage.setItem('theme', next)
  document.documentElement.dataset.theme = next
  dispatchEvent(new Event('theme'))
}

function Page() {
  const { view, names } = place.value
  const status = useStatus()
  useIdentity()
  const [name = ''] = names
  // A group on a log has an address under `#/logs`, but belongs to the section "Groups" of the navigation bar.
  const section = view === 'logs' && names.length > 2 ? 'groups' : view
  useEffect(() => {
    document.title = [nameText(name), view[0]?.toUpperCase() + view.slice(1).replace('-', ' '), 'Grapevine']
      .filter(Boolean)
      .join(' · ')
    scrollTo(0, 0)
  }, [view, name])
  return (
    <>
      <button type="button" class="skip" onClick={() => document.getElementById('content')?.focus()}>
        Skip to content
      </button>
      <header>
        <a class="brand" href={linkTo('overview')}>
          <img src={icon} alt="" width="24" height="24" /> Grapevine
        </a>
        <nav aria-label="Views">
          {Object.keys(views)
            .filter(isShown)
            .map((each) => (
              <a key={each} href={linkTo(each)} aria-current={section === each ? 'page' : undefined}>
                {each.replace('-', ' ')}
              </a>
            ))}
        </nav>
        <FindField />
        {status !== undefined && (
          <a class="me" href={seesCluster() ? linkTo('peers', status.id) : undefined}>
            Connected to {status.name ?? shortId(status.id)}
          </a>
        )}
        <button
          type="button"
          class="link"
          onClick={() => setTheme(themes[(themes.indexOf(theme.value) + 1) % themes.length] ?? 'auto')}
        >
          Theme: {theme.value}
        </button>
        <button type="button" class="link" onClick={signOut}>
          Sign out{me.value?.user !== undefined && ` ${me.value.user}`}
          {me.value?.level === 'read-only' && ' (read-only)'}
        </button>
      </header>
      <Trouble hasMajority={status?.hasMajority} />
      <main id="content" tabIndex={-1}>
        {viewOf(view, names)}
      </main>
      <p class="notice" role="status">
        {notice.value !== '' && (
          <>
            {notice.value}{' '}
            <button type="button" class="link" onClick={() => say('')}>
              Close
            </button>
          </>
        )}
      </p>
    </>
  )
}

/** Leaving the page when the session has ended also stops its polls. */
function Console() {
  return whyEnded.value === undefined ? <Page /> : <SignIn why={`This session has ended: ${whyEnded.value}.`} />
}

/** Shows one cause, because the failures of the other polls follow from it. */
function Trouble({ hasMajority }: { hasMajority: boolean | undefined }) {
  const error = trouble.value
  if (error === undefined && hasMajority !== false) return null
  return (
    <p class="trouble" role="alert">
      {error?.status === 0 ? (
        'The peer does not respond. Check that it is still running. The console shows the last data that it received.'
      ) : hasMajority === false ? (
        <>
          This peer cannot reach a majority of the cluster. Changes are refused, and data may be out of date.{' '}
          {isAdministrator() && <a href={linkTo('overview')}>Repair the cluster</a>}
        </>
      ) : (
        `The data may be out of date: ${readable(error?.message ?? '')}.`
      )}
    </p>
  )
}

setTheme(theme.value)
// Reload the page if the user pastes a sign-in link into this tab. The browser does not reload by itself, because only
// the part of the URL after the `#` changes.
addEventListener('hashchange', () => {
  if (codeInAddress() !== undefined) location.reload()
})
const root = document.getElementById('page') as HTMLElement
try {
  if (await enter()) render(<Console />, root)
  else {
    // Reload when another tab signs in and stores a token.
    addEventListener('storage', () => location.reload())
    render(<SignIn why="This browser is not signed in." />, root)
  }
} catch (error) {
  render(<SignIn why={error instanceof ApiError ? `Signing in failed: ${error.message}.` : String(error)} />, root)
}
