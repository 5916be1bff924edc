/** Shows the sessions of MQTT clients and other durable subscribers. */
import type { InventorySession } from '../../base/types.ts'
import { post } from './api.ts'
import { ageColumn } from './backlog.tsx'
import { Ask } from './forms.tsx'
import { Empty, Loading, NamespaceTag, ownerOf, Peer, Tabs, Title } from './parts.tsx'
import { Retained } from './retained.tsx'
import { useInventory, useLinks } from './state.ts'
import { Table } from './table.tsx'
import { allOf, duration, when } from './text.ts'

export function Subjects({ part }: { part: string | undefined }) {
  return (
    <>
      <Title text="Subjects and MQTT" />
      <Tabs
        at={['subjects']}
        parts={[
          ['', 'Sessions'],
          ['retained', 'Retained messages'],
        ]}
      />
      {part === 'retained' ? <Retained /> : <Sessions />}
    </>
  )
}

function Sessions() {
  const sessions = useInventory()?.sessions
  const links = useLinks()
  if (sessions === undefined) return <Loading />
  if (sessions.length === 0) return <Empty>There are no sessions.</Empty>
  return (
    <Table
      isMain
      label="Sessions"
      rows={sessions}
      keyOf={({ namespace, name }) => `${namespace} ${name}`}
      textOf={({ namespace, name, filters }) => [namespace, name, ...filters].join(' ')}
      columns={[
        {
          head: 'Session',
          by: ({ name }) => name,
          cell: ({ name, namespace }) => (
            <>
              {name}
              <NamespaceTag namespace={namespace} />
            </>
          ),
        },
        { head: 'Filters', cell: ({ filters }) => filters.join(', ') || '–' },
        {
          head: 'Client',
          cell: ({ peer, offlineMs }) =>
            peer === undefined ? (
              `offline for ${duration(offlineMs ?? 0)}`
            ) : (
              <span>
                on <Peer id={peer} />
              </span>
            ),
        },
        { head: 'Backlog', by: ({ backlog }) => backlog },
        { head: 'In flight', by: ({ inFlight }) => inFlight },
        ageColumn,
        { head: 'Expires', cell: ({ peer, expiresAt }) => (expiresAt ? when(expiresAt) : peer ? '–' : 'never') },
        { head: '', cell: (session) => ownerOf(session.name, links) ?? <DeleteSession {...session} /> },
      ]}
    />
  )
}

function DeleteSession({ namespace, name, backlog }: InventorySession) {
  const needs = ['/v1/subject/delete-subscriber', { namespace, name }] as const
  const remove = async () => {
    const { deleted } = await post<{ deleted: boolean }>(...needs)
    return `The session ${name} ${deleted ? 'was deleted' : 'did not exist'}.`
  }
  return (
    <Ask label="Delete…" title={`Delete ${name}`} verb="Delete the session" needs={needs} isDanger act={remove}>
      <p>This deletes the subscriptions of the session, and drops {allOf(backlog, 'waiting message')}.</p>
    </Ask>
  )
}
