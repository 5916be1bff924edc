/** Shows the dead letters of the whole cluster by source and reason, and sends chosen ones back to their queues. */
import type { DeadSummary, Moved } from '../http/broker.ts'
import { linkTo } from './address.ts'
import { post } from './api.ts'
import { useChosen } from './chosen.tsx'
import { Ask, whyStopped } from './forms.tsx'
import { may } from './may.ts'
import { Empty, Failure, Loading, Named, NamedTitle, Title } from './parts.tsx'
import { Browse } from './queue-records.tsx'
import { type ListedRecord, reasonColumn, reasonText } from './records.tsx'
import { type Loaded, useInventory, useLoaded, useQueue } from './state.ts'
import { nameText, searchText } from './stored-name.ts'
import { type Column, known, Table } from './table.tsx'
import { allOf, count, many } from './text.ts'

export function AllDeadLetters() {
  const queues = useInventory()?.queues.filter(({ holdsDeadLetters, backlog }) => holdsDeadLetters && backlog !== 0)
  return (
    <>
      <Title text="Dead letters" />
      {queues === undefined && <Loading />}
      {queues?.length === 0 && <Empty>There are no dead letters.</Empty>}
      {queues !== undefined && queues.length > 0 && (
        <Table
          isMain
          label="Dead letters"
          rows={queues}
          keyOf={({ storedName }) => storedName}
          textOf={({ storedName }) => searchText({ name: storedName })}
          columns={[
            {
              head: 'Stored in',
              by: ({ storedName }) => storedName,
              cell: ({ storedName }) => <a href={linkTo('dead-letters', storedName)}>{nameText(storedName)}</a>,
            },
            { head: 'Messages', by: ({ backlog }) => backlog, cell: ({ backlog }) => known(backlog) },
            { head: 'Sources and reasons', cell: ({ storedName }) => <CausesIn queue={storedName} /> },
          ]}
        />
      )}
    </>
  )
}

function useSummary(queue: string): Loaded<DeadSummary | undefined> {
  const needs = ['/v1/queue/dead-summary', { queue, options: {} }] as const
  const isAllowed = may(needs)
  return useLoaded(`${isAllowed}`, async () => (isAllowed ? post<DeadSummary>(...needs) : undefined))
}

const CausesIn = ({ queue }: { queue: string }) => <Causes {...useSummary(queue)} />

function Causes({ value, failure }: Loaded<DeadSummary | undefined>) {
  if (value === undefined) return failure === '' ? '–' : <Failure text={failure} />
  return (
    <div>
      {value.groups.map(({ source, group, isLog, reason, count: letters }) => (
        <div key={`${source} ${group} ${reason}`}>
          {value.isComplete ? '' : 'at least '}
          {count(letters)} from {group !== undefined && `the group ${group} on `}
          {source === undefined ? (
            'an unknown source'
          ) : group ? (
            <a href={isLog ? linkTo('logs', source, 'groups', group) : linkTo('groups', source, group)}>
              {nameText(source)}
            </a>
          ) : (
            <Named view="queues" name={source} />
          )}
          : {reasonText(reason)}
        </div>
      ))}
    </div>
  )
}

const sourceColumn: Column<ListedRecord> = {
  head: 'Source',
  cell: ({ headers }) => nameText(headers['grapevine-dead-topic'] ?? headers['grapevine-dead-log'] ?? '–'),
}

export function StoredDeadLetters({ name }: { name: string }) {
  const queue = useQueue(name)?.[0] ?? { name, records: undefined }
  const summary = useSummary(name)
  const isOfLogs = summary.value?.isComplete && summary.value.groups.every(({ isLog }) => isLog)
  const needs = ['/v1/queue/redrive-to-source', { queue: name, options: {} }] as const
  const chosen = useChosen('the source', needs)
  const all = allOf(queue.records, 'dead letter')
  const redrive = async () => {
    const moved = await post<Moved>(...needs)
    return `${many(moved.count, 'dead letter')} redriven to the source.${whyStopped(moved)}`
  }
  return (
    <>
      <NamedTitle list="Dead letters" name={name}>
        {isOfLogs ? null : (
          <>
            <Ask
              label="Redrive…"
              title={`Redrive ${nameText(name)}`}
              verb={`Redrive ${all}`}
              needs={needs}
              act={redrive}
            >
              <p>
                Each dead letter returns to the queue or group that it came from. Those of a log stay: redrive them in
                their group's view.
              </p>
            </Ask>
            {chosen.button}
          </>
        )}
      </NamedTitle>
      <Causes {...summary} />
      {isOfLogs && summary.value?.groups.length !== 0 && (
        <Empty>Redrive the dead letters of a log in their group's view.</Empty>
      )}
      <Browse queue={queue} more={[sourceColumn, reasonColumn, ...(isOfLogs ? [] : chosen.columns)]} />
    </>
  )
}
