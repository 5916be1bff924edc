/** The dialogs that create, change and delete links. */
import { signal } from '@preact/signals'
import { totalsOf } from '../../base/diagnosis/link-backlog.ts'
import type { LinkInvite, LinkSummary } from '../../base/types.ts'
import { goTo } from './address.ts'
import { post } from './api.ts'
import { Ask, NamespaceField, NumberField, newNameIn, numberIn, textIn, useOwnNamespaces } from './forms.tsx'
import { isAdministrator, me } from './me.ts'
import { allOf, when } from './text.ts'
import { copy } from './value.tsx'

const KiB = 1_024

/** The peer shows an invite only once. */
const issued = signal<(LinkInvite & { name: string }) | undefined>(undefined)

export function Invite({ name }: { name: string }) {
  if (issued.value?.name !== name) return null
  const { invite, expiresAt } = issued.value
  return (
    <section>
      <p>
        Start the site with this invite in <code>GRAPEVINE_LINK</code>, before {when(expiresAt)}. It is shown only now.
      </p>
      <pre>{invite}</pre>
      <button type="button" onClick={() => copy(invite)}>
        Copy the invite
      </button>
    </section>
  )
}

async function invite(name: string, settings: object = {}): Promise<void> {
  issued.value = { name, ...(await post<LinkInvite>('/v1/links/invite', { name, ...settings })) }
}

function flowsTo(direction: 'in' | 'out', flows: LinkSummary['flows']): string[] {
  return flows.flatMap((each) => (each.direction === direction ? each.flow : []))
}

function FlowFields({ flows = [], bytesPerSecond }: Partial<LinkSummary>) {
  const field = (direction: 'in' | 'out', label: string, placeholder: string) => {
    const text = flowsTo(direction, flows).join('\n')
    return (
      <label>
        {label}, one per line <textarea name={direction} rows={3} placeholder={placeholder} defaultValue={text} />
      </label>
    )
  }
  return (
    <>
      {field('in', 'Flows to the hub', 'queue:orders')}
      {field('out', 'Flows to the site', 'topic:prices')}
      <NumberField
        label="Rate limit in KiB per second"
        name="rate"
        value={bytesPerSecond}
        unit={KiB}
        empty="no limit"
      />
    </>
  )
}

function settingsIn(form: FormData) {
  const linesIn = (name: string) =>
    textIn(form, name)
      .split('\n')
      .map((line) => line.trim())
      .filter(Boolean)
  return { in: linesIn('in'), out: linesIn('out'), bytesPerSecond: numberIn(form, 'rate', KiB) }
}

export function NewLink({ existing }: { existing: LinkSummary[] | undefined }) {
  const namespaces = useOwnNamespaces()
  const create = async (form: FormData) => {
    const name = newNameIn(form, existing)
    await invite(name, { ...settingsIn(form), namespace: textIn(form, 'namespace') })
    goTo('links', name)
    return `The link ${name} was created.`
  }
  return (
    <Ask label="New link…" title="New link to a site" verb="Create" needs={isAdministrator()} act={create}>
      <label>
        Name <input name="name" required autocomplete="off" />
      </label>
      <NamespaceField namespaces={namespaces} />
      <FlowFields />
    </Ask>
  )
}

export function JoinLink() {
  const join = async (form: FormData) => {
    const { name } = await post<{ name: string }>('/v1/links/join', { invite: textIn(form, 'invite').trim() })
    goTo('links', name)
    return `This cluster is now the site of the link ${name}.`
  }
  return (
    <Ask label="Join a hub…" title="Join a hub" verb="Join" needs={me.value?.level === 'token'} act={join}>
      <label>
        Invite <textarea name="invite" rows={4} required />
      </label>
    </Ask>
  )
}

export function LinkActions(link: LinkSummary) {
  const { name, role, flows } = link
  const needs = isAdministrator()
  const change = async (form: FormData) => {
    await post('/v1/links/configure', { name, ...settingsIn(form) })
    return `The flows of ${name} were changed.`
  }
  const inviteAgain = () => invite(name).then(() => `The link ${name} has a new invite.`)
  const accept = async () => {
    await post('/v1/links/accept', { name, in: flowsTo('in', flows), out: flowsTo('out', flows) })
    return `This site accepts the listed flows of ${name}.`
  }
  const remove = async () => {
    await post('/v1/links/delete', { name })
    goTo('links')
    return `The link ${name} was deleted.`
  }
  return (
    <>
      {role === 'hub' ? (
        <>
          <Ask label="Change the flows…" title={`Flows of ${name}`} verb="Save" needs={needs} act={change}>
            <FlowFields {...link} />
            <p class="soft">A removed flow stops sending. A wider flow begins when the site accepts it.</p>
          </Ask>
          <Ask label="New invite…" title={`New invite for ${name}`} verb="Invite" needs={needs} act={inviteAgain}>
            <p>The site that uses the invite replaces the present site, and gets all copies again.</p>
          </Ask>
        </>
      ) : (
        <Ask label="Accept the flows…" title={`Accept the flows of ${name}`} verb="Accept" needs={needs} act={accept}>
          <p>The hub can then read and write: {flows.map(({ flow }) => flow).join(', ')}.</p>
        </Ask>
      )}
      <Ask
        label="Delete this link…"
        title={`Delete ${name}`}
        verb="Delete the link"
        needs={needs}
        isDanger
        act={remove}
      >
        <p>
          {role === 'hub' ? 'This locks the site out at once.' : 'This site leaves its hub.'} The link will never send{' '}
          {allOf(totalsOf(flows).backlog, 'waiting message')}. Queues, topics and logs keep theirs, but the waiting
          messages of subjects are dropped.
        </p>
      </Ask>
    </>
  )
}
