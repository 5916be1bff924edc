/**
 * Builds a request for each entry of each gateway's own table of routes or operations. `attempt` sends it as `ann`,
 * names the given object wherever the request takes a name, and resolves with a text that `refusal` must match. `open`
 * lists the operations that need no permission on the object, so a new operation must be refused or be added there.
 */
import { readFileSync } from 'node:fs'
import { connectAsync } from 'mqtt'
import { z } from 'zod'
import { requests } from '../../../node/gateway/amqp091/requests.ts'
import { api } from '../../../node/gateway/http/api/api.ts'
import { handlers } from '../../../node/gateway/kafka/handlers.ts'
import { apis } from '../../../node/gateway/kafka/own-apis.ts'
import { uuidOf } from '../../../node/gateway/kafka/session.ts'
import { requestHandlers } from '../../../node/gateway/pulsar/requests.ts'
import { routes as pulsarRoutes } from '../../../node/gateway/pulsar-admin/server.ts'
import { addAllRoutes } from '../../../node/gateway/rabbitmq/server.ts'
import { routes as registryRoutes } from '../../../node/gateway/schema-registry/routes.ts'
import { actions as snsActions } from '../../../node/gateway/sns/service.ts'
import { actions as sqsActions } from '../../../node/gateway/sqs/actions.ts'
import { until } from '../../helper/until.ts'
import { conditionOf, connectTo, inboxOf, senderOf } from '../amqp10/client.ts'
import { beginningOf, RawClient } from '../amqp091/raw-client.ts'
import { batchOf } from '../kafka/client.ts'
import { connect, nameOfCode } from '../kafka/tools.ts'
import { at, Client } from '../openwire/client.ts'
import { PulsarClient } from '../pulsar/client.ts'
import { StompClient } from '../stomp/client.ts'
import { amazonOf, arnOf, ask, outcomeOf } from './tools.ts'

/** The client id of the durable subscription `theirs`. Several connections can have an id of this form. */
export const ownerId = 'ID:owner-1-1700000000000-1:1'

const list = (text) => text.split(',').map((each) => each.trim())
const answerOf = async (...request) => Object.values(await ask(...request)).join(' ')

/** Returns a valid request for a route of the HTTP API. `names` replaces the name in single fields. */
export function inputOf(route, name, names = {}) {
  const shape = api[route].body ?? api[route].query
  const { properties = {} } = shape ? z.toJSONSchema(shape, { io: 'input', unrepresentable: 'any' }) : {}
  const { deadLetter, queue = name } = names
  const named = list('topic, queue, log, exchange, group, name, subject, filter, id, to').map((field) => [field, name])
  const values = {
    ...Object.fromEntries(named),
    ...{ of: `queue/${name}`, value: '', max: 1, waitMs: 0, receipts: [], records: [], timeoutMs: 50, settings: {} },
    ...{
      message: { queue, value: '' },
      send: [{ queue, value: '' }],
      schedule: { delayMs: 1 },
      options: { deadLetter },
    },
    ...{ url: 'http://127.0.0.1/', change: { delayMs: 1 }, ...names },
    ...(route.endsWith('exchange/declare') && { options: { type: 'fanout' } }),
    ...(route.includes('/exchange/') && { to: 'queue' }),
    ...(route.endsWith('/seek') && { to: 'earliest' }),
    ...(route.includes('/log/') && { exchange: undefined }),
    ...('group' in properties && 'topic' in properties && { log: undefined, queue: undefined }),
  }
  return Object.fromEntries(Object.entries(values).filter(([field]) => field in properties))
}

function amazon(service, actions, open) {
  return {
    protocol: 'sqs',
    operations: [...actions.keys()],
    refusal: /^(AccessDenied|AuthorizationError)/,
    open: list(open),
    attempt({ use, server }, action, name) {
      const [queue, topic] = [arnOf(name), arnOf(`${name}-sns`, 'sns')]
      const input = {
        ...{ QueueUrl: name, QueueName: name, SourceArn: queue, TaskHandle: btoa(`${name}/id`), Name: `${name}-sns` },
        ...{ TopicArn: topic, ResourceArn: topic, SubscriptionArn: `${topic}:id`, Protocol: 'sqs', Endpoint: queue },
        ...{ MessageBody: 'x', Message: 'x', TagKeys: ['a'], AttributeName: 'DisplayName', AttributeValue: 'x' },
        Tags: service === 'sqs' ? { a: 'b' } : [{ Key: 'a', Value: 'b' }],
      }
      Object.assign(input, { Label: 'a', AWSAccountId: ['1'], ActionName: ['Publish'] })
      const client = amazonOf(use, server, 'ann')[service]
      // The action of STS names no object, and sns/tools.test.ts has a client for it.
      if (action === 'GetCallerIdentity') return 'accepted'
      return outcomeOf(client[action[0].toLowerCase() + action.slice(1)](input))
    },
  }
}

function kafkaRequestOf(struct, values) {
  const entries = Object.entries(struct).map(([field, spec]) => {
    if (Array.isArray(values[field])) return [field, values[field]]
    const [, isList, type] = /^(\[\])?(\w*)/.exec([spec].flat()[0])
    const one = Array.isArray(spec) ? kafkaRequestOf(spec[1], values) : (values[field] ?? values[type] ?? 0)
    return [field, isList ? [one] : one]
  })
  return Object.fromEntries(entries)
}

function rabbitmqRoutes() {
  const routes = []
  addAllRoutes(new Proxy({}, { get: () => (route) => routes.push(route) }), {})
  return routes
}

/**
 * For a gateway that has no table. `commands` are the names that its `files` dispatch on. Each must be the first word
 * of a call, or be `exempt` because it names no object, or only an object that an earlier command has opened.
 */
function listed({ protocol, folder = protocol, files, exempt }, refusal, open, calls) {
  const attempt = async (context, call, name) => outcomeOf(calls[call](await open(context, call), name))
  const sourceOf = (file) => readFileSync(new URL(`../../../node/gateway/${folder}/${file}.ts`, import.meta.url))
  const commands = list(files)
    .map(sourceOf)
    .join()
    .match(/(?<=(case|(command|\.kind|\.cmd|\bname) [!=]==) ')\w+/g)
  const operations = Object.keys(calls)
  const covered = [...operations.map((call) => call.split(' ')[0]), ...list(exempt)]
  return { protocol, refusal, operations, open: [], attempt, commands, covered }
}

/** The peer refuses a link by attaching it without a source, and then detaching it. */
async function attachTo(connection, source) {
  const { link } = await inboxOf(connection, { source })
  if (!link.source?.address) throw new Error(await until(() => conditionOf(link)))
}

export const tables = {
  'the HTTP API': {
    operations: Object.keys(api),
    refusal: /^403/,
    open: list(`GET /v1/status, GET /v1/topics, GET /v1/inventory, GET /v1/openapi.json, POST /v1/link,
      POST /v1/session, POST /v1/session/end, GET /v1/whoami, GET /v1/rights, POST /v1/may,
      GET /v1/stored-name, GET /v1/history, GET /v1/logs/status,
      GET /v1/queue/rules, GET /v1/queue/push, GET /healthz, GET /readyz, GET /readyz/consumers, GET /v1/namespaces, GET /v1/schemas,
      POST /v1/schema/get, POST /v1/schema/by-id, POST /v1/schema/check, POST /v1/schema/decode,
      POST /v1/topic/settings, GET /v1/subscriptions, GET /v1/groups, GET /v1/queues,
      POST /v1/queue/stats, GET /v1/exchanges, GET /v1/subject/subscribers,
      GET /v1/subject/bindings, GET /v1/subject/log-bindings, GET /v1/logs, POST /v1/log/settings, GET /v1/log, GET /v1/log/group,
      GET /v1/transactions, GET /v1/schedules, POST /v1/schedule/cancel`),
    attempt: ({ base }, route, name) => answerOf(base, 'ann', route, inputOf(route, name)),
  },
  SQS: amazon(
    'sqs',
    sqsActions,
    `GetQueueAttributes, GetQueueUrl, ListDeadLetterSourceQueues, ListMessageMoveTasks, ListQueueTags,
      ListQueues`,
  ),
  SNS: amazon(
    'sns',
    snsActions,
    `ConfirmSubscription, GetCallerIdentity, GetSubscriptionAttributes, GetTopicAttributes, ListSubscriptions,
      ListSubscriptionsByTopic, ListTagsForResource, ListTopics`,
  ),
  Kafka: {
    protocol: 'kafka',
    operations: Object.keys(handlers),
    refusal: /AUTHORIZATION_FAILED/,
    open: list(`describeCluster, describeTransactions, listTransactions, listGroups, listPartitionReassignments,
      createDelegationToken, renewDelegationToken, expireDelegationToken, describeDelegationToken`),
    async attempt({ use, server, peer }, operation, name) {
      const { id } = await peer.log('theirs').transactionTarget.shape()
      const values = {
        string: name,
        uuid: uuidOf(id),
        bytes: batchOf([{ value: 'x' }]),
        bool: false,
        acks: 1,
        resourceType: 2,
        numPartitions: 1,
        allowAutoTopicCreation: true,
        sessionTimeoutMs: 10_000,
        transactionTimeoutMs: 10_000,
        serverAssignor: 'range',
        ...(operation === 'consumerGroupHeartbeat' && { topicPartitions: [] }),
      }
      // The later versions of these requests take either a name or an id.
      const version = { metadata: 9, deleteTopics: 5 }[operation]
      const client = await connect(use, server.address, 'ann')
      const response = await client.send(operation, kafkaRequestOf(apis[operation].request, values), version)
      return JSON.stringify(response, (field, value) => (/errorCode$/i.test(field) ? nameOfCode(value) : value))
    },
  },
  'AMQP 0-9-1': {
    protocol: 'amqp',
    operations: [...Object.keys(requests), 'basic.publish'],
    refusal: /ACCESS_REFUSED/,
    open: list(`basic.qos, basic.cancel, basic.ack, basic.nack, basic.reject, basic.recover, basic.recover-async,
      access.request, channel.open, channel.close, channel.flow, confirm.select, tx.select,
      tx.commit, tx.rollback`),
    async attempt({ use, server }, method, name) {
      const client = await (await RawClient.to(use, server.address)).open({ password: 'secret' })
      const fields = { queue: name, exchange: name, source: name, destination: name, type: 'fanout', durable: true }
      if (method === 'basic.publish') client.socket.write(beginningOf(1, fields, 0))
      else client.send(method, fields)
      // Some methods have no reply.
      client.send('basic.qos')
      return JSON.stringify(await until(() => client.unread[0]))
    },
  },
  "RabbitMQ's management API": {
    protocol: 'rabbitmq-api',
    operations: rabbitmqRoutes(),
    refusal: /^401/,
    open: list(`GET /exchanges/:vhost?, GET /exchanges/:vhost/:name, GET /queues/:vhost?, GET /queues/:vhost/:name,
      GET /bindings/:vhost?, GET /queues/:vhost/:name/bindings,
      GET /exchanges/:vhost/:name/bindings/destination, GET /exchanges/:vhost/:name/bindings/source,
      GET /bindings/:vhost/e/:source/:kind/:name, GET /bindings/:vhost/e/:source/:kind/:name/:key,
      GET /policies/:vhost?, GET /policies/:vhost/:name, GET /operator-policies/:vhost?,
      GET /operator-policies/:vhost/:name, GET /connections, GET /connections/username/:user,
      GET /vhosts/:vhost/connections, GET /connections/:name, DELETE /connections/:name,
      DELETE /connections/username/:user, GET /channels, GET /vhosts/:vhost/channels,
      GET /connections/:name/channels, GET /channels/:name, GET /consumers/:vhost?, GET /vhosts,
      GET /vhosts/:vhost, GET /vhost-limits/:vhost?, GET /overview, GET /whoami,
      GET /health/checks/alarms, GET /health/checks/local-alarms, GET /health/checks/virtual-hosts,
      GET /health/checks/is-in-service, GET /health/checks/ready-to-serve-clients,
      GET /health/checks/port-listener/:name, GET /health/checks/protocol-listener/:name,
      GET /health/checks/node-is-quorum-critical, GET /health/checks/below-node-connection-limit,
      GET /health/checks/metadata-store/initialized, GET /health/checks/metadata-store/initialized/with-data,
      GET /health/checks/quorum-queues-without-elected-leaders/all-vhosts,
      GET /health/checks/quorum-queues-without-elected-leaders/all-vhosts/pattern/:key,
      GET /health/checks/quorum-queues-without-elected-leaders/vhost/:vhost,
      GET /health/checks/quorum-queues-without-elected-leaders/vhost/:vhost/pattern/:key,
      GET /healthchecks/node/:name?, GET /version, GET /extensions,
      GET /health/checks/certificate-expiration/:key/:kind, GET /cluster-name, GET /feature-flags,
      GET /deprecated-features, GET /deprecated-features/used, GET /shovels/:vhost?,
      GET /federation-links/:vhost?, GET /parameters/shovel/:vhost?,
      GET /parameters/federation-upstream/:vhost?`),
    attempt({ server }, route, name) {
      const path = route
        .replace(' ', ' /api')
        .replace(/:(\w+)(\(.*?\))?\??/g, (_, part) => ({ vhost: '%2F', kind: 'q', key: '~' })[part] ?? name)
      const body = {
        type: 'fanout',
        durable: true,
        count: 1,
        ackmode: 'ack_requeue_false',
        encoding: 'auto',
        routing_key: name,
        properties: {},
        payload: 'x',
        payload_encoding: 'string',
      }
      return answerOf(server.endpoint, 'ann', path, route.startsWith('GET') ? {} : body)
    },
  },
  Pulsar: {
    protocol: 'pulsar',
    // The other commands need an open producer or consumer.
    operations: [...Object.keys(requestHandlers), 'producer', 'subscribe'],
    refusal: /^AuthorizationError/,
    open: list(`topics, connectCoordinator, newTransaction, endTransaction`),
    async attempt({ use, server }, command, topic) {
      const client = await PulsarClient.open(use, server.address, { token: 'ann:secret' })
      const place = { topic, subscription: topic }
      const fields = {
        ...place,
        topics: [topic],
        subscriptions: [place],
        namespace: 'public/default',
        schema: { name: '', type: 1, data: Buffer.alloc(0) },
        type: 0,
        producerId: 1,
        consumerId: 1,
        coordinator: 0,
      }
      return outcomeOf(client.request(command, fields))
    },
  },
  "Pulsar's admin API": {
    protocol: 'pulsar-admin',
    operations: pulsarRoutes.map(({ key }) => key),
    refusal: /^401/,
    open: list(`GET clusters, GET brokers/ready, GET brokers/version, GET namespaces/*/*/topics,
      PUT non-persistent/*/*/*/subscription/*`),
    attempt({ server }, route, name) {
      const names = ['public', 'default', name]
      const path = route
        .replace(/ (lookup\/)?/, (_, api = 'admin/') => ` /${api}v2/`)
        .replaceAll('*', () => names.shift() ?? '1')
      const bodies = [
        [/^GET|persistent.{6}$/, {}],
        [/partitions$/, 2],
        [/ schemas/, { type: 'STRING', schema: '' }],
      ]
      const body = bodies.find(([pattern]) => pattern.test(route))?.[1] ?? { ledgerId: 0, entryId: 0 }
      return answerOf(server.endpoint, 'ann', path, body)
    },
  },
  'the schema registry': {
    protocol: 'schema-registry',
    operations: [
      ...Object.keys(registryRoutes),
      ...list('config, config/*, mode, mode/*').flatMap((path) => [`PUT ${path}`, `DELETE ${path}`]),
    ],
    refusal: /^403/,
    open: list(`GET, POST, GET contexts, GET schemas/types, GET schemas, GET schemas/ids/*,
      GET schemas/ids/*/schema, GET schemas/ids/*/subjects, GET schemas/ids/*/versions, GET subjects`),
    attempt({ server }, route, name) {
      const path = route
        .replace(' ', ' /')
        .replace(/(?<=(subjects|config|mode)\/)\*/, `${name}-value`)
        .replaceAll('*', '1')
      const body = { config: { compatibility: 'NONE' }, mode: { mode: 'READONLY' } }[route.split(/[ /]/)[1]] ?? {
        schema: '"long"',
      }
      return answerOf(server.endpoint, 'ann', path, route.startsWith('GET') ? {} : body)
    },
  },
  'AMQP 1.0': listed(
    {
      protocol: 'amqp',
      folder: 'amqp10',
      files: 'connection, container, session',
      exempt: 'open, close, begin, end, detach, flow, disposition',
    },
    /amqp:unauthorized-access/,
    ({ use, server }) => connectTo(use, server, { username: 'ann', password: 'secret' }),
    {
      'attach a sender': senderOf,
      'attach a publisher': (client, name) => senderOf(client, `topic://${name}`),
      'attach a receiver': (client, address) => attachTo(client, { address }),
      'attach a browser': (client, address) => attachTo(client, { address, distribution_mode: 'copy' }),
      'attach a subscriber': (client, name) => attachTo(client, { address: `topic://${name}` }),
      'attach durably': (client, name) =>
        attachTo(client, { address: `topic://${name}`, durable: 2, expiry_policy: 'never' }),
      'transfer to a queue': async (client, to) => (await senderOf(client))({ to, body: 'x' }),
      'transfer to a topic': async (client, name) => (await senderOf(client))({ to: `topic://${name}`, body: 'x' }),
    },
  ),
  OpenWire: listed(
    {
      protocol: 'openwire',
      files: 'connection, requests',
      // All kinds of message take the path of `TextMessage`.
      exempt: `ConnectionInfo, ConnectionControl, KeepAliveInfo, ShutdownInfo, SessionInfo, TransactionInfo,
        FlushCommand, RemoveInfo, ConnectionId, ProducerId, ConsumerId, MessageAck, MessagePull, ConsumerControl,
        Message, BytesMessage, MapMessage, ObjectMessage, StreamMessage, BlobMessage`,
    },
    /Security/,
    async ({ use, server }, call) => {
      const client = await Client.connect(server.address, {
        userName: 'ann',
        password: 'secret',
        clientId: call === 'RemoveSubscriptionInfo' ? ownerId : crypto.randomUUID(),
      })
      use(() => client.socket.destroy())
      return client
    },
    {
      ProducerInfo: (client, name) =>
        client.request({
          kind: 'ProducerInfo',
          producerId: { kind: 'ProducerId', connectionId: 'a', sessionId: 1, value: 1 },
          destination: at(name),
        }),
      RemoveSubscriptionInfo: (client, subscriptionName) =>
        client.request({ kind: 'RemoveSubscriptionInfo', subscriptionName }),
      TextMessage: (client, name) => client.send(name, 'x'),
      'TextMessage to a topic': (client, name) => client.send(`topic://${name}`, 'x'),
      ConsumerInfo: (client, name) => client.consume(name),
      'ConsumerInfo of a browser': (client, name) => client.consume(name, { browser: true }),
      'ConsumerInfo for dead letters': (client) => client.consume('ActiveMQ.DLQ'),
      'ConsumerInfo of a durable subscriber': (client, name) =>
        client.consume(`topic://${name}`, { subscriptionName: name }),
      DestinationInfo: (client, name) => client.request({ kind: 'DestinationInfo', destination: at(`${name}-new`) }),
      'DestinationInfo that deletes': (client, name) =>
        client.request({ kind: 'DestinationInfo', destination: at(name), operationType: 1 }),
    },
  ),
  STOMP: listed(
    {
      protocol: 'stomp',
      files: 'connection, session',
      exempt: 'CONNECT, CONNECTED, STOMP, DISCONNECT, ACK, NACK, BEGIN, COMMIT, ABORT',
    },
    /not authorized|forbidden/,
    ({ use, server }) => StompClient.to(use, server, { login: 'ann', passcode: 'secret', 'client-id': ownerId }),
    {
      UNSUBSCRIBE: (client, name) => client.ask('UNSUBSCRIBE', { id: '1', 'activemq.subscriptionName': name }),
      SEND: (client, name) => client.ask('SEND', { destination: `/queue/${name}` }),
      SUBSCRIBE: (client, name) => client.ask('SUBSCRIBE', { id: '1', destination: `/queue/${name}` }),
    },
  ),
  MQTT: listed(
    {
      protocol: 'mqtt',
      files: 'connection, client',
      exempt: 'disconnect, pingreq, puback, pubrec, pubrel, pubcomp, unsubscribe',
    },
    /Not authorized/,
    async ({ use, server }) => {
      const client = await connectAsync(server.endpoint, {
        username: 'ann',
        password: 'secret',
        protocolVersion: 5,
        reconnectPeriod: 0,
      })
      use(() => client.endAsync(true))
      return client
    },
    {
      publish: (client, name) => client.publishAsync(name, 'x', { qos: 1, retain: true }),
      subscribe: (client, name) => client.subscribeAsync(name),
      'subscribe to a share': (client, name) => client.subscribeAsync(`$share/${name}/mine`),
    },
  ),
}
