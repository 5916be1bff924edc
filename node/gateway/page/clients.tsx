/** The console page that lists the protocols that this peer serves, and the clients of each protocol. */
import type { ServedClient, ServedProtocol } from '../../base/types.ts'
import { Empty, Loading, Title } from './parts.tsx'
import { useStatus } from './state.ts'
import { Table } from './table.tsx'
import { duration, many, rate } from './text.ts'

/** A client counts as busy for this long after a request. */
const busyMs = 10_000

export function Clients() {
  const status = useStatus()
  if (status === undefined) return <Loading />
  const { serves = [] } = status
  return (
    <>
      <Title text="Clients" />
      {serves.map((served) => (
        <Served key={served.protocol} served={served} />
      ))}
      {serves.every(({ protocol }) => protocol === 'api') && (
        <Empty>
          This peer serves no protocol. To accept clients of RabbitMQ, Amazon SQS or Kafka, start the peer with{' '}
          <code>--serve amqp</code> or <code>--serve sqs</code>.
        </Empty>
      )}
    </>
  )
}

function Served({ served }: { served: ServedProtocol }) {
  const { protocol, endpoint, connections, clients } = served
  const now = Date.now()
  return (
    <section>
      <h2>{protocol === 'api' ? 'Local API' : protocol.toUpperCase()}</h2>
      <p>
        Clients connect to <code>{endpoint}</code>. {many(connections, 'connection is', 'connections are')} open.
      </p>
      {clients.length === 0 && <Empty>No client has been active in the last five minutes.</Empty>}
      {clients.length > 0 && (
        <Table
          isMain
          label={`Clients of ${protocol}`}
          rows={clients}
          textOf={clients.length > 10 ? ({ name, address, user = '' }) => `${name} ${address} ${user}` : undefined}
          keyOf={({ name, address, user }) => `${name} ${address} ${user}`}
          columns={[
            { head: 'Client', by: ({ name }) => name || 'unnamed' },
            { head: 'Address', by: ({ address }) => address },
            ...(clients.some(({ user }) => user !== undefined)
              ? [{ head: 'User', by: ({ user }: ServedClient) => user ?? '–' }]
              : []),
            { head: 'Activity', cell: (client) => doing(client, now) },
            { head: 'Unacknowledged', by: ({ inFlight }) => inFlight },
            {
              head: 'Requests/s',
              by: (client) => client.requestsPerSecond,
              cell: (client) => rate(client.requestsPerSecond),
            },
            { head: 'Connections', by: (client) => client.connections },
            { head: 'Seen for', by: ({ since }) => now - since, cell: ({ since }) => duration(now - since) },
          ]}
        />
      )}
    </section>
  )
}

function doing({ connections, waiting, lastAction, lastAt }: ServedClient, now: number): string {
  if (waiting > 0) return 'waiting for messages'
  if (now - lastAt < busyMs) return lastAction
  return `${connections === 0 ? 'disconnected' : 'idle'} for ${duration(now - lastAt)}`
}
