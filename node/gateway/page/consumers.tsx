/** Shows the consumers of the whole cluster, each with its client's address, its prefetch and what it holds. */
import type { InventoryConsumer, InventorySubscription } from '../../base/types.ts'
import { findIn, linkTo } from './address.ts'
import { Empty, Loading, NamespaceTag, Peer, Title } from './parts.tsx'
import { useInventory } from './state.ts'
import { type Column, Table } from './table.tsx'
import { count } from './text.ts'

const holdersMax = 2

const columns: Column<InventoryConsumer>[] = [
  { head: 'Consumer', by: ({ name }) => name || 'unnamed' },
  { head: 'Protocol', by: ({ protocol }) => protocol },
  {
    head: 'Connection',
    by: ({ address }) => address ?? '–',
    cell: ({ address }) => (address === undefined ? '–' : <a href={findIn('clients', address)}>{address}</a>),
  },
  { head: 'User', by: ({ user }) => user || '–' },
  { head: 'Peer', cell: ({ peer }) => <Peer id={peer} /> },
  { head: 'Prefetch', by: ({ prefetch }) => prefetch },
  { head: 'Unacknowledged', by: ({ unacknowledged }) => unacknowledged },
]

/** Consumers have no id. Those that hold the most come first. */
function numbered<T extends InventoryConsumer>(consumers: readonly T[]): (T & { at: number })[] {
  return consumers
    .map((each, at) => ({ ...each, at }))
    .sort((a, b) => (b.unacknowledged ?? 0) - (a.unacknowledged ?? 0))
}

export function sourceLinkOf({ kind, storedSource, name }: InventorySubscription): string {
  if (kind === 'subscription') return linkTo('topics', storedSource, 'readers')
  return kind === 'group' ? linkTo('groups', storedSource, name) : linkTo('logs', storedSource, 'groups', name)
}

export function Consumers() {
  const inventory = useInventory()
  const { queues = [], subscriptions = [] } = inventory ?? {}
  const rows = numbered([
    ...queues.flatMap(({ consumers, namespace, name: source, storedName }) =>
      consumers.map((each) => ({ ...each, namespace, source, link: linkTo('queues', storedName, 'receivers') })),
    ),
    ...subscriptions.flatMap((group) => {
      const place = {
        namespace: group.namespace,
        source: `${group.name} on ${group.source}`,
        link: sourceLinkOf(group),
      }
      return group.consumers.map((each) => ({ ...each, ...place }))
    }),
  ])
  return (
    <>
      <Title text="Consumers" />
      {inventory === undefined ? (
        <Loading />
      ) : rows.length === 0 ? (
        <Empty>No consumer is connected.</Empty>
      ) : (
        <Table
          isMain
          label="Consumers"
          rows={rows}
          keyOf={({ at }) => at}
          textOf={({ source, namespace, name, address, user }) => [source, namespace, name, address, user].join(' ')}
          columns={[
            {
              head: 'Queue or group',
              by: ({ source }) => source,
              cell: ({ source, link, namespace }) => (
                <>
                  <a href={link}>{source}</a>
                  <NamespaceTag namespace={namespace} />
                </>
              ),
            },
            ...columns,
          ]}
        />
      )}
    </>
  )
}

export function ConsumerTable({ label, consumers }: { label: string; consumers: InventoryConsumer[] | undefined }) {
  if (consumers === undefined) return <Loading />
  if (consumers.length === 0) return <Empty>No consumer is connected.</Empty>
  return <Table label={label} rows={numbered(consumers)} keyOf={({ at }) => at} columns={columns} />
}

export function Holders({ of }: { of: readonly InventoryConsumer[] }) {
  return (
    <div>
      {numbered(of)
        .slice(0, holdersMax)
        .map(({ at, name, protocol, address, user, peer, unacknowledged, prefetch }) => (
          <div key={at}>
            {[name || protocol, address && `at ${address}`, user && `(${user})`].filter(Boolean).join(' ')} on{' '}
            <Peer id={peer} />
            {unacknowledged !== undefined &&
              ` holds ${count(unacknowledged)}${prefetch ? ` of ${count(prefetch)}` : ''}`}
          </div>
        ))}
      {of.length > holdersMax && <small>and {count(of.length - holdersMax)} more</small>}
    </div>
  )
}
