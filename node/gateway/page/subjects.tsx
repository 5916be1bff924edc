/** Shows the sessions of MQTT clients and other durable subscribers, and the retained messages of subjects. */
import { useEffect, useState } from 'preact/hooks'
import type { InventorySession, SubjectValue } from '../../base/types.ts'
import { place, setQuery } from './address.ts'
import { post } from './api.ts'
import { ageColumn } from './backlog.tsx'
import { Ask, textIn } from './forms.tsx'
import { isReadOnly } from './me.ts'
import { useNamespaces } from './namespaces.tsx'
import { Empty, Failure, Loading, NamespaceTag, NoMessages, Peer, Tabs, Title } from './parts.tsx'
import { cut, shownValueOf } from './records.tsx'
import { changes, useInventory } from './state.ts'
import { Table } from './table.tsx'
import { allOf, bytes, duration, messageOf, when } from './text.ts'

const retainedMax = 200
const valueChars = 500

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
      {part !== 'retained' ? <Sessions /> : isReadOnly() ? <NoMessages /> : <Retained />}
    </>
  )
}

function Sessions() {
  const sessions = useInventory()?.sessions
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
        { head: '', cell: (session) => <DeleteSession {...session} /> },
      ]}
    />
  )
}

function DeleteSession({ namespace, name, backlog }: InventorySession) {
  const remove = async () => {
    await post('/v1/subject/delete-subscriber', { namespace, name })
    return `The session ${name} was deleted.`
  }
  return (
    <Ask label="Delete…" title={`Delete ${name}`} verb="Delete the session" isDanger act={remove}>
      <p>This deletes the subscriptions of the session, and drops {allOf(backlog, 'waiting message')}.</p>
    </Ask>
  )
}

function Retained() {
  const { query } = place.value
  const names = useNamespaces()?.map(({ name }) => name)
  const [namespace, filter] = [query.get('namespace') ?? names?.[0], query.get('filter') ?? '#']
  const [found, setFound] = useState<{ values?: SubjectValue<string>[]; failure?: string }>({})
  // biome-ignore lint/correctness/useExhaustiveDependencies: `changes` makes the list reload after an action
  useEffect(() => {
    if (namespace === undefined) return
    let isWanted = true
    post<SubjectValue<string>[]>('/v1/subject/retained', { namespace, filter, max: retainedMax }).then(
      (values) => isWanted && setFound({ values }),
      (error) => isWanted && setFound({ failure: messageOf(error) }),
    )
    return () => {
      isWanted = false
    }
  }, [namespace, filter, changes.value])
  const search = (event: SubmitEvent) => {
    event.preventDefault()
    const form = new FormData(event.currentTarget as HTMLFormElement)
    setQuery({ namespace: textIn(form, 'namespace'), filter: textIn(form, 'filter') })
    changes.value++
  }
  const { values, failure = '' } = found
  return (
    <>
      <form class="filter" onSubmit={search}>
        <label>
          Namespace
          <select name="namespace">
            {names?.map((name) => (
              <option key={name} value={name} selected={name === namespace}>
                {name}
              </option>
            ))}
          </select>
        </label>
        <label>
          Filter <input name="filter" defaultValue={filter} required />
        </label>
        <button type="submit">Search</button>
      </form>
      <Failure text={failure} />
      {values?.length === 0 && <Empty>No retained message matches.</Empty>}
      {values !== undefined && values.length > 0 && (
        <Table
          label="Retained messages"
          rows={values.map((each) => ({ ...each, ...shownValueOf(each.value) }))}
          keyOf={({ subject }) => subject}
          columns={[
            { head: 'Subject', cell: ({ subject }) => subject },
            { head: 'Time', cell: ({ time }) => when(time) },
            { head: 'Size', cell: (each) => bytes(each.bytes) },
            {
              head: 'Value',
              cell: ({ value, encoding }) => (
                <code>{cut(encoding === 'text' ? value : `(base64) ${value}`, valueChars)}</code>
              ),
            },
          ]}
        />
      )}
      {values?.length === retainedMax && <Empty>Showing {retainedMax}. Narrow the filter to see others.</Empty>}
    </>
  )
}
