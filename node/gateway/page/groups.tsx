/** The console page that lists the consumer groups of all topics and logs. */

import type { GroupSummary } from '../../base/types.ts'
import type { LogGroupJson } from '../http/api/page.ts'
import { linkTo } from './address.ts'
import { post } from './api.ts'
import { Ask, newNameIn, textIn } from './forms.tsx'
import { lacksQuorum } from './logs.tsx'
import { Empty, Loading, Named, Title } from './parts.tsx'
import { useGroups, useHasMajority, useLogs } from './state.ts'
import { nameText } from './stored-name.ts'
import { type Column, Table } from './table.tsx'

export interface GroupRow {
  name: string
  kind: 'topic' | 'log'
  /** The topic or log that the group reads. */
  source: string
  link: string
  lag: number | undefined
  members: number | undefined
  inFlight?: number
  delayed?: number
}

export function topicGroupRow({ name, topic, lag, members, inFlight, delayed }: GroupSummary): GroupRow {
  const link = linkTo('groups', topic, name)
  return { name, kind: 'topic', source: topic, link, lag, members: members.length, inFlight, delayed }
}

export function logGroupRow({ name, log, lag, members }: LogGroupJson): GroupRow {
  return { name, kind: 'log', source: log, link: linkTo('logs', log, 'groups', name), lag, members: members?.length }
}

export function Groups() {
  const [ofTopics, logs] = [useGroups(), useLogs()]
  const groups = [...(ofTopics ?? []).map(topicGroupRow), ...(logs?.groups ?? []).map(logGroupRow)]
  const isPartial = !useHasMajority() || logs?.logs.some(({ state }) => state.some(lacksQuorum))
  return (
    <>
      <Title text="Groups" />
      {isPartial && <p class="bad">Groups may be missing, because not all topics and logs have a quorum.</p>}
      {groups.length > 0 ? (
        <GroupTable isMain label="Groups" groups={groups} />
      ) : ofTopics === undefined || logs === undefined ? (
        <Loading />
      ) : isPartial ? null : (
        <Empty>
          There are no consumer groups yet. <code>grapevine consume TOPIC --group NAME</code> creates a group.
        </Empty>
      )}
    </>
  )
}

const sourceColumns: Column<GroupRow>[] = [
  { head: 'Reads', by: ({ source }) => source, cell: ({ kind, source }) => <Named view={`${kind}s`} name={source} /> },
  { head: 'Type', by: ({ kind }) => kind },
]
const deliveryColumns: Column<GroupRow>[] = [
  { head: 'In flight', by: ({ inFlight }) => inFlight },
  { head: 'Delayed', by: ({ delayed }) => delayed },
]

/**
 * A table of consumer groups. With `isMain`, the table is the list of all groups, and also shows the topic or log that
 * each group reads.
 */
export function GroupTable({ label, groups, isMain = false }: { label: string; groups: GroupRow[]; isMain?: boolean }) {
  return (
    <Table
      isMain={isMain}
      label={label}
      rows={groups}
      keyOf={({ link }) => link}
      textOf={isMain ? ({ name, source }) => `${name} ${source}` : undefined}
      columns={[
        { head: 'Group', by: ({ name }) => name, cell: ({ link, name }) => <a href={link}>{name}</a> },
        ...(isMain ? sourceColumns : []),
        { head: 'Lag', by: ({ lag }) => lag },
        ...(groups.some(({ kind }) => kind === 'topic') ? deliveryColumns : []),
        { head: 'Members', by: ({ members }) => members },
      ]}
    />
  )
}

export function NewGroup({ topic, existing }: { topic: string; existing: GroupSummary[] }) {
  const create = async (form: FormData) => {
    const group = newNameIn(form, existing)
    // Requesting the status of a group creates the group.
    await post('/v1/group', { topic, group, options: { type: textIn(form, 'type'), from: textIn(form, 'from') } })
    return `The group ${group} was created.`
  }
  return (
    <Ask
      label="New group…"
      title={`New group on ${nameText(topic)}`}
      verb="Create"
      needs={['/v1/group', { topic, options: { leaseMs: 1 } }]}
      act={create}
    >
      <label>
        Name{' '}
        <input
          name="name"
          required
          maxLength={100}
          pattern="[A-Za-z0-9][A-Za-z0-9_\-]*"
          title="Letters, digits, _ and -"
        />
      </label>
      <label>
        Type (cannot be changed later)
        <select name="type">
          {Object.entries(groupTypes).map(([type, meaning]) => (
            <option key={type} value={type}>
              {meaning}
            </option>
          ))}
        </select>
      </label>
      <label>
        Start at
        <select name="from">
          <option value="earliest">the earliest record</option>
          <option value="latest">the next record that is published</option>
        </select>
      </label>
    </Ask>
  )
}

export const groupTypes = {
  shared: 'Shared: any consumer gets any record',
  'key-shared': 'Key-shared: records with one key stay in order',
  exclusive: 'Exclusive: one consumer, others are refused',
  failover: 'Failover: one consumer, others stand by',
}
