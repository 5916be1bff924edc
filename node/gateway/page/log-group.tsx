/**
 * This page of the web console shows one consumer group of an ordered log. It lists the group's lag in each partition
 * and the group's dead letters.
 */
import { linkTo } from './address.ts'
import { Chart, useHistory } from './chart.tsx'
import { ConsumerTable } from './consumers.tsx'
import { DeadLetters } from './dead-letters.tsx'
import { DeleteGroup } from './group.tsx'
import { lacksQuorum } from './logs.tsx'
import { commaList, Empty, Fact, Loading, Missing, Named, ownerOf, Peer, Title } from './parts.tsx'
import { Seek } from './seek.tsx'
import { useInventory, useLinks, useLogs } from './state.ts'
import { known, Table } from './table.tsx'

export function LogGroup({ log, name }: { log: string; name: string }) {
  const { logs, groups } = useLogs() ?? {}
  const isUnknown = logs?.some((each) => each.name === log && each.state.some(lacksQuorum))
  const group = groups?.find((each) => each.log === log && each.name === name)
  const history = useHistory(`log/${log}/${name}`)
  const ref = { log, group: name }
  const subscriptions = useInventory()?.subscriptions
  const listed = subscriptions?.find(
    (each) => each.kind === 'log-group' && each.storedSource === log && each.name === name,
  )
  const owner = ownerOf(name, useLinks())
  const kafkaConsumers = name.startsWith('kafka:') ? (group?.members?.length ?? 0) : 0
  const consumers = [...new Set(group?.members?.map(({ peer }) => peer))]
  const parts = (group?.partitions ?? []).map(
    ({ partition, lag }) => ({ path: '/v1/log/records', query: { log, partition: String(partition) }, lag }) as const,
  )
  return (
    <>
      <Title
        text={name}
        path={
          <>
            <a href={linkTo('groups')}>Groups</a> on log <Named view="logs" name={log} />
          </>
        }
      >
        {group !== undefined &&
          (owner ?? (
            <>
              {kafkaConsumers === 0 && (
                <Seek name={name} lag={group.lag} parts={parts} needs={['/v1/log/group/seek', ref]} />
              )}
              <DeleteGroup
                name={name}
                from={log}
                lag={group.lag}
                needs={['/v1/log/group/delete', ref]}
                kafkaConsumers={kafkaConsumers}
              />
            </>
          ))}
      </Title>
      {groups === undefined && <Loading />}
      {groups !== undefined && group === undefined && !isUnknown && <Missing noun="group" />}
      {(group !== undefined || isUnknown) && group?.partitions === undefined && (
        <Empty>The leaders of the log have not reported the state of this group. The log may have no quorum.</Empty>
      )}
      {group?.partitions !== undefined && (
        <>
          <div class="charts">
            <Chart
              title="Backlog"
              history={history}
              lines={[{ label: 'lag', samples: history?.values.lag, now: group.lag }]}
            />
            <dl>
              <Fact name="Consumers">{group.members?.length}</Fact>
              <Fact name="On peers">{commaList(consumers.map((id) => <Peer key={id} id={id} />))}</Fact>
            </dl>
          </div>
          <h2>Consumers</h2>
          <ConsumerTable label={`Consumers of ${name}`} consumers={subscriptions && (listed?.consumers ?? [])} />
          <h2>Partitions</h2>
          <Table
            label={`Partitions of ${name}`}
            rows={group.partitions}
            keyOf={({ partition }) => partition}
            columns={[
              { head: 'Partition', cell: ({ partition }) => partition },
              { head: 'Assigned to', cell: ({ holder }) => (holder === undefined ? '–' : <Peer id={holder} />) },
              {
                head: 'Next offset',
                by: ({ next }) => next,
                cell: ({ next, hasNoCommit }) => (hasNoCommit ? 'no commit' : known(next)),
              },
              { head: 'End offset', by: ({ end }) => end },
              { head: 'Lag', by: ({ lag }) => lag },
              { head: 'Removed before delivery', by: ({ missed }) => missed },
            ]}
          />
          <DeadLetters name={name} from={log} to={`${log}.dead`} kind="log" group={ref} />
        </>
      )}
    </>
  )
}
