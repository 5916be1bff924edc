/** The search field for anything in the cluster, and its results. */
import { findIn, linkTo, place } from './address.ts'
import { sourceLinkOf } from './consumers.tsx'
import { Choice, namedOptions, textIn } from './forms.tsx'
import { seesCluster } from './me.ts'
import { Empty, Loading, NamespaceTag, Title } from './parts.tsx'
import { useExchanges, useInventory, useLinks } from './state.ts'
import { splitName } from './stored-name.ts'
import { Table } from './table.tsx'
import { useTopics } from './topics.tsx'
import { useUsers } from './users.tsx'

interface Hit {
  kind: string
  name: string
  namespace?: string
  link: string
}

const recordId = /^\S{20,}\/\d+$/

export function FindField() {
  const search = (event: SubmitEvent) => {
    event.preventDefault()
    const text = textIn(new FormData(event.currentTarget as HTMLFormElement), 'anything').trim()
    location.hash = `${linkTo('find')}?${new URLSearchParams({ text })}`
  }
  return (
    <form onSubmit={search}>
      <input name="anything" required aria-label="Find anything" placeholder="Find anything" />
    </form>
  )
}

export function Find() {
  const text = place.value.query.get('text') ?? ''
  const wanted = text.toLowerCase()
  const hits = useEverything()?.filter(({ name }) => name.toLowerCase().includes(wanted))
  if (recordId.test(text) && seesCluster())
    hits?.push({ kind: 'record', name: text, link: linkTo('records', ...text.split('/')) })
  return (
    <>
      <Title text="Search" />
      {hits === undefined && <Loading />}
      {hits?.length === 0 && <Empty>Nothing has “{text}” in its name.</Empty>}
      {hits !== undefined && hits.length > 0 && (
        <Table
          label="Results"
          // An exact match is the shortest.
          rows={hits.sort((a, b) => a.name.length - b.name.length)}
          keyOf={({ kind, name, link }) => `${kind} ${name} ${link}`}
          columns={[
            {
              head: 'Name',
              cell: ({ name, namespace = '/', link }) => (
                <>
                  <a href={link}>{name}</a>
                  <NamespaceTag namespace={namespace} />
                </>
              ),
            },
            { head: 'Kind', by: ({ kind }) => kind },
          ]}
        />
      )}
      <Elsewhere text={text} />
    </>
  )
}

/** A job's id is unique only within its queue, and only a filter finds retained messages. */
function Elsewhere({ text }: { text: string }) {
  const queues = useInventory()?.queues.flatMap(({ storedName, isTemporary }) => (isTemporary ? [] : storedName))
  const findJob = (event: SubmitEvent) => {
    event.preventDefault()
    const queue = textIn(new FormData(event.currentTarget as HTMLFormElement), 'queue')
    location.hash = `${linkTo('queues', queue, 'jobs')}?${new URLSearchParams({ job: text })}`
  }
  return (
    <>
      {!!queues?.length && (
        <form class="filter" onSubmit={findJob}>
          <Choice label="Or a job with this id, in queue" name="queue" options={namedOptions(queues)} />
          <button type="submit">Find the job</button>
        </form>
      )}
      <a href={`${linkTo('subjects', 'retained')}?${new URLSearchParams({ filter: text })}`}>
        Retained messages of this subject
      </a>
    </>
  )
}

function useEverything(): Hit[] | undefined {
  const inventory = useInventory()
  const topics = useTopics()
  const exchanges = useExchanges()
  const users = useUsers() ?? []
  const links = useLinks() ?? []
  if (inventory === undefined || topics === undefined || exchanges === undefined) return undefined
  const stored = (kind: string, name: string): Hit => ({ kind, ...splitName(name), link: linkTo(`${kind}s`, name) })
  const named = (kind: string, name: string): Hit => ({ kind, name, link: linkTo(`${kind}s`, name) })
  return [
    ...inventory.queues.map(({ storedName }) => stored('queue', storedName)),
    ...topics.map(({ name }) => stored('topic', name)),
    ...inventory.logs.map(({ storedName }) => stored('log', storedName)),
    ...exchanges.map(({ name }) => stored('exchange', name)),
    ...inventory.subscriptions.map((each) => ({ ...each, kind: `reader of ${each.source}`, link: sourceLinkOf(each) })),
    ...inventory.sessions.map((each) => ({ ...each, kind: 'session', link: findIn('subjects', each.name) })),
    ...inventory.schemas.map(({ namespace, subject: name }) => {
      return { kind: 'schema', name, namespace, link: linkTo('schemas', namespace, name) }
    }),
    ...inventory.connections.map(({ namespace, protocol, address, client }) => {
      const name = [clientNameOf(client), address].filter(Boolean).join(' at ')
      return { kind: `${protocol} client`, name, namespace, link: findIn('clients', address) }
    }),
    ...users.map(({ name }) => named('user', name)),
    ...links.map(({ name }) => named('link', name)),
  ]
}

export function clientNameOf(client: Record<string, string>): string | undefined {
  return client.connection_name ?? client.client_id ?? client.product
}
