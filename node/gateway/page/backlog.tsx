/** Lists the queues and groups with their numbers of unacknowledged records, for the web console's overview page. */
import { linkTo } from './address.ts'
import { type GroupRow, logGroupRow, topicGroupRow } from './groups.tsx'
import { useGroups, useLogs, useQueues } from './state.ts'
import { splitName } from './stored-name.ts'
import { Table } from './table.tsx'

export interface Backlog {
  kind: 'queue' | 'topic group' | 'log group'
  name: string
  link: string
  /** Undefined if this peer cannot count the records. */
  records: number | undefined
}

const listedMax = 8

export function useBacklogs(): Backlog[] | undefined {
  const [queues, groups, logs] = [useQueues(), useGroups(), useLogs()]
  if (queues === undefined || groups === undefined) return undefined
  const ofQueues = queues.map(
    ({ name, records }): Backlog => ({
      kind: 'queue',
      name: labelOf(name),
      link: linkTo('queues', name),
      records,
    }),
  )
  return [...ofQueues, ...[...groups.map(topicGroupRow), ...(logs?.groups ?? []).map(logGroupRow)].map(ofGroup)]
}

function ofGroup({ kind, name, source, link, lag }: GroupRow): Backlog {
  return { kind: `${kind} group`, name: `${name} on ${labelOf(source)}`, link, records: lag }
}

function labelOf(stored: string): string {
  const { namespace, name } = splitName(stored)
  return namespace === '/' ? name : `${name} (${namespace})`
}

export function BacklogTable({ backlogs }: { backlogs: Backlog[] }) {
  const largest = backlogs.filter(({ records }) => records).sort((a, b) => (b.records ?? 0) - (a.records ?? 0))
  if (largest.length === 0) return null
  return (
    <section>
      <h2>Largest backlogs</h2>
      <Table
        label="Largest backlogs"
        rows={largest.slice(0, listedMax)}
        keyOf={({ link }) => link}
        columns={[
          { head: 'Name', cell: ({ name, link }) => <a href={link}>{name}</a> },
          { head: 'Type', cell: ({ kind }) => kind },
          { head: 'Backlog', by: ({ records }) => records },
        ]}
      />
    </section>
  )
}
