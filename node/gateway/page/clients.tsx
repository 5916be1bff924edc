/** The console page that lists the protocols that this peer serves, and the clients of each protocol. */

import type { InventoryConnection, ServedClient, ServedProtocol } from '../../base/types.ts'
import { post } from './api.ts'
import { clientNameOf } from './find.tsx'
import { Ask } from './forms.tsx'
import { isAdministrator, seesCluster } from './me.ts'
import { Empty, Loading, NamespaceTag, Peer, Title } from './parts.tsx'
import { useInventory, useStatus } from './state.ts'
import { Table } from './table.tsx'
import { duration, many, rate } from './text.ts'

/** A client counts as busy for this long after a request. */
const busyMs = 10_000

export function Clients() {
  const status = useStatus()
  const connections = useInventory()?.connections
  if (status === undefined || connections === undefined) return <Loading />
  const { serves = [] } = status
  return (
    <>
      <Title text="Clients" />
      <Connections connections={connections} />
      {serves.map((served) => (
        <Served key={served.endpoint} served={served} />
      ))}
      {seesCluster() && serves.every(({ protocol }) => protocol === 'api') && (
        <Empty>
          This peer serves no protocol. To accept clients of RabbitMQ, Amazon SQS or Kafka, start the peer with{' '}
          <code>--serve amqp</code> or <code>--serve sqs</code>.
        </Empty>
      )}
    </>
  )
}

function Connections({ connections }: { connections: InventoryConnection[] }) {
  if (connections.length === 0) return <Empty>No client of a protocol is connected to the cluster.</Empty>
  const now = Date.now()
  return (
    <Table
      isMain
      label="Connections"
      rows={connections}
      keyOf={({ peer, name }) => `${peer} ${name}`}
      textOf={({ address, user, namespace, protocol, client }) =>
        [address, user, namespace, protocol, ...Object.values(client)].join(' ')
      }
      columns={[
        {
          head: 'Address',
          by: ({ address }) => address,
          cell: ({ address, namespace }) => (
            <>
              {address}
              <NamespaceTag namespace={namespace} />
            </>
          ),
        },
        { head: 'Name', by: ({ client }) => clientNameOf(client) ?? '–' },
        { head: 'Protocol', by: ({ protocol, isSecure }) => (isSecure ? `${protocol} with TLS` : protocol) },
        { head: 'User', by: ({ user }) => user || '–' },
        { head: 'Peer', cell: ({ peer }) => <Peer id={peer} /> },
        { head: 'State', by: ({ state }) => state },
        { head: 'Open for', by: ({ since }) => now - since, cell: ({ since }) => duration(now - since) },
        ...(isAdministrator() ? [{ head: '', cell: (each: InventoryConnection) => <Close {...each} /> }] : []),
      ]}
    />
  )
}

function Close({ peer, name, address }: InventoryConnection) {
  const close = async () => {
    await post('/v1/connection/close', { peer, name })
    return `The connection from ${address} was closed.`
  }
  return (
    <Ask
      label="Close…"
      title={`Close the connection from ${address}`}
      verb="Close the connection"
      needs
      isDanger
      act={close}
    >
      <p>Its unacknowledged messages go to other consumers. The client may connect again.</p>
    </Ask>
  )
}

function Served({ served }: { served: ServedProtocol }) {
  const { protocol, endpoint, connections, clients } = served
  const now = Date.now()
  return (
    <section>
      <h2>{protocol === 'api' ? 'HTTP API' : protocol.toUpperCase()} on this peer</h2>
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
