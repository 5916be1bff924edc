/** Definitions as `rabbitmqctl export_definitions` of RabbitMQ 4 writes them. */
const queue = (name: string, more: object = {}) => ({
  arguments: { 'x-queue-type': 'classic' },
  auto_delete: false,
  durable: true,
  name,
  type: 'classic',
  vhost: '/',
  ...more,
})
const exchange = (name: string, type: string, more: object = {}) => ({
  arguments: {},
  auto_delete: false,
  durable: true,
  name,
  type,
  vhost: '/',
  ...more,
})
const binding = (source: string, destination: string, routing_key: string, more: object = {}) => ({
  arguments: {},
  destination,
  destination_type: 'queue',
  routing_key,
  source,
  vhost: '/',
  ...more,
})

export const exported = {
  rabbit_version: '4.2.5',
  permissions: [{ configure: '.*', read: '.*', user: 'guest', vhost: '/', write: '.*' }],
  topic_permissions: [],
  parameters: [],
  policies: [{ 'apply-to': 'queues', definition: { 'max-length': 9 }, name: 'short', pattern: '^eu', vhost: '/' }],
  users: [{ hashing_algorithm: 'rabbit_password_hashing_sha256', name: 'guest', password_hash: '45+J', tags: [] }],
  vhosts: [{ limits: [], metadata: { default_queue_type: 'classic' }, name: '/' }],
  exchanges: [
    exchange('orders', 'topic', { arguments: { 'alternate-exchange': 'lost' } }),
    exchange('lost', 'fanout'),
    exchange('kinds', 'headers'),
    exchange('later', 'x-delayed-message'),
    exchange('my orders', 'direct', { vhost: 'shop' }),
  ],
  queues: [
    queue('eu', { arguments: { 'x-message-ttl': 60_000, 'x-queue-type': 'classic' } }),
    queue('rest'),
    queue('log', { arguments: { 'x-queue-type': 'rabbit_mqtt_qos0_queue' }, type: 'rabbit_mqtt_qos0_queue' }),
    queue('passing', { durable: false, auto_delete: true }),
    queue('my queue', { vhost: 'shop' }),
  ],
  bindings: [
    binding('orders', 'eu', 'eu.*'),
    binding('lost', 'rest', ''),
    binding('kinds', 'rest', '', { arguments: { 'x-match': 'any', size: 3 } }),
    binding('lost', 'orders', '', { destination_type: 'exchange' }),
    binding('orders', 'log', '#'),
    binding('my orders', 'my queue', 'k', { vhost: 'shop' }),
  ],
}
