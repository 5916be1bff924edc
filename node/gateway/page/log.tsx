/**
 * The console page for one log. It shows the log's records, groups and settings, and the leader and voters of each
 * partition.
 */

import type { LogPartition, LogPlace, LogStatus } from '../../base/types.ts'
import { place, setQuery } from './address.ts'
import { post } from './api.ts'
import { Chart, useHistory } from './chart.tsx'
import { Compose, type Content } from './compose.tsx'
import { textIn } from './forms.tsx'
import { type GroupRow, GroupTable, logGroupRow } from './groups.tsx'
import { Grow, Recover, Trim } from './log-actions.tsx'
import { LogState, lacksQuorum } from './logs.tsx'
import { Empty, Fact, Loading, Missing, NamedTitle, Peer, Tabs } from './parts.tsx'
import { Search } from './search.tsx'
import { useLogs } from './state.ts'
import { nameText } from './stored-name.ts'
import { Table } from './table.tsx'
import { count, many, rate, sum } from './text.ts'
import { Delete, Settings } from './topic-settings.tsx'

export function Log({ name }: { name: string }) {
  const all = useLogs()
  const log = all?.logs.find((each) => each.name === name)
  const groups = all?.groups.filter((group) => group.log === name).map(logGroupRow) ?? []
  return (
    <>
      <NamedTitle list="Logs" name={name}>
        {log !== undefined && (
          <>
            {log.state.some(lacksQuorum) && <Recover log={name} />}
            <Grow {...log} />
            <Trim {...log} />
            <Delete name={name} kind="log" records={undefined} />
          </>
        )}
      </NamedTitle>
      {all === undefined && <Loading />}
      {all !== undefined && log === undefined && <Missing noun="log" />}
      {log !== undefined && <Known log={log} groups={groups} />}
    </>
  )
}

function Known({ log, groups }: { log: LogStatus; groups: GroupRow[] }) {
  const { name, state } = log
  const part = place.value.names[1]
  const history = useHistory(`log/${name}`)
  const stuck = state.filter(lacksQuorum).length
  return (
    <>
      {stuck > 0 && (
        <p class="bad">Appends to {many(stuck, 'partition')} fail, because a majority of the voters is unreachable.</p>
      )}
      {log.isReadOnly && <p class="bad">This log is read-only, because another log has taken over its name.</p>}
      <div class="charts">
        <Chart
          title="Records per second"
          history={history}
          show={rate}
          lines={[{ label: 'appended', samples: history?.values.appended }]}
        />
        <dl>
          <Fact name="State">
            <LogState {...log} />
          </Fact>
          <Fact name="Records appended">{count(sum(state.map(({ end }) => end)))}</Fact>
          <Fact name="Replication factor">{log.effectiveReplicas ?? log.replicas}</Fact>
        </dl>
      </div>
      <Tabs
        at={['logs', name]}
        parts={[
          ['', 'Records'],
          ['partitions', `Partitions (${count(log.partitions)})`],
          ['groups', `Groups (${groups.length})`],
          ['settings', 'Settings'],
        ]}
      />
      {part === 'partitions' ? (
        <Partitions state={state} />
      ) : part === 'groups' ? (
        groups.length === 0 ? (
          <Empty>No group reads this log.</Empty>
        ) : (
          <GroupTable label={`Groups of ${nameText(name)}`} groups={groups} />
        )
      ) : part === 'settings' ? (
        <Settings kind="log" name={name} />
      ) : (
        <Browser log={log} />
      )}
    </>
  )
}

function Browser({ log: { name, state, isReadOnly } }: { log: LogStatus }) {
  const { partition = 0, end = 0 } = state[Number(place.value.query.get('partition'))] ?? state[0] ?? {}
  const append = async (content: Content, form: FormData) => {
    const key = textIn(form, 'key') || undefined
    // The key chooses the partition. A record without a key goes to the partition that is shown.
    const at = await post<LogPlace>('/v1/log/append', { log: name, ...content, ...(key ? { key } : { partition }) })
    setQuery({ partition: String(at.partition) })
    return `The record was appended to partition ${at.partition} at offset ${at.offset}.`
  }
  return (
    <>
      {!isReadOnly && (
        <Compose verb="Append" noun="record" needs={['/v1/log/append', { log: name }]} send={append}>
          <label>
            Key <input name="key" />
          </label>
        </Compose>
      )}
      {state.length > 1 && (
        <div class="bar">
          <label>
            Partition{' '}
            <select
              value={partition}
              onChange={(event) => setQuery({ partition: event.currentTarget.value }, { isNew: true })}
            >
              {state.map((each) => (
                <option key={each.partition}>{each.partition}</option>
              ))}
            </select>
          </label>
          <p class="soft">The search covers only this partition.</p>
        </div>
      )}
      <Search key={partition} source={{ log: name, partition: String(partition) }} end={end} />
    </>
  )
}

function Partitions({ state }: { state: LogPartition[] }) {
  return (
    <Table
      isMain
      label="Partitions"
      rows={state}
      keyOf={({ partition }) => partition}
      textOf={state.length > 10 ? ({ partition }) => String(partition) : undefined}
      columns={[
        { head: 'Partition', cell: ({ partition }) => partition },
        { head: 'Leader', cell: ({ leader }) => (leader === undefined ? '–' : <Peer id={leader} />) },
        { head: 'Voters', cell: (partition) => replicasOf(partition, partition.voters) },
        { head: 'Other replicas', cell: (partition) => replicasOf(partition, nonVotersOf(partition)) },
        { head: 'Term', by: ({ term }) => term },
        { head: 'End offset', by: ({ end }) => end },
      ]}
    />
  )
}

function nonVotersOf({ voters, copies }: LogPartition): LogPartition['voters'] {
  return copies.flatMap(({ peer }) => (voters.some((voter) => voter.peer === peer) ? [] : [{ peer, isThere: true }]))
}

function replicasOf({ copies, end }: LogPartition, replicas: LogPartition['voters']) {
  if (replicas.length === 0) return '–'
  return replicas.map(({ peer, isThere }) => {
    const has = copies.find((each) => each.peer === peer)?.end
    const progress = has === undefined ? '' : has >= end ? 'caught up' : `${count(end - has)} behind`
    return (
      <div key={peer}>
        <Peer id={peer} /> <small class={isThere ? '' : 'bad'}>{isThere ? progress : 'unreachable'}</small>
      </div>
    )
  })
}
