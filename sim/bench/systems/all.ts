/** Systems are loaded on demand, so that a client's memory contains no other system's code. */
import type { System } from './system.ts'

const loaders = {
  grapevine: async () => (await import('./grapevine.ts')).grapevine,
  'grapevine-copied': async () => (await import('./grapevine.ts')).grapevineCopied,
  'grapevine-unsynced': async () => (await import('./grapevine.ts')).grapevineUnsynced,
  'grapevine-memory': async () => (await import('./grapevine.ts')).grapevineMemory,
  'grapevine-watched': async () => (await import('./grapevine.ts')).grapevineWatched,
  'grapevine-log': async () => (await import('./log.ts')).grapevineLog,
  'grapevine-requests': async () => (await import('./requests.ts')).grapevineRequests,
  'grapevine-before': async () => (await import('./requests.ts')).earlierRequests,
  nats: async () => (await import('./nats.ts')).nats,
  jetstream: async () => (await import('./jetstream.ts')).jetStream,
  'jetstream-cluster': async () => (await import('./jetstream.ts')).jetStreamCluster,
  'jetstream-synced': async () => (await import('./jetstream.ts')).jetStreamSynced,
  'jetstream-cluster-synced': async () => (await import('./jetstream.ts')).jetStreamClusterSynced,
  kafka: async () => (await import('./kafka.ts')).kafka,
  'kafka-synced': async () => (await import('./kafka.ts')).kafkaSynced,
  etcd: async () => (await import('./etcd.ts')).etcd,
  rabbitmq: async () => (await import('./rabbitmq.ts')).rabbitMq,
  'rabbitmq-cluster': async () => (await import('./rabbitmq.ts')).rabbitMqCluster,
  'rabbitmq-classic': async () => (await import('./rabbitmq.ts')).rabbitMqClassic,
  'grapevine-amqp': async () => (await import('./amqp.ts')).grapevineAmqp,
  mosquitto: async () => (await import('./mosquitto.ts')).mosquitto,
  redis: async () => (await import('./redis.ts')).redis,
  'redis-synced': async () => (await import('./redis.ts')).redisSynced,
  'grapevine-sqs': async () => (await import('./sqs.ts')).grapevineSqs,
  'grapevine-sqs-memory': async () => (await import('./sqs.ts')).grapevineSqsMemory,
  elasticmq: async () => (await import('./sqs.ts')).elasticMq,
  'elasticmq-kept': async () => (await import('./sqs.ts')).elasticMqKept,
  gossipsub: async () => (await import('./gossipsub.ts')).gossipsubUnsigned,
  'gossipsub-signed': async () => (await import('./gossipsub.ts')).gossipsubSigned,
  'bare-mesh': async () => (await import('./mesh.ts')).bareMesh,
  fdatasync: async () => (await import('./raw.ts')).fdatasync,
  file: async () => (await import('./raw.ts')).wholeFile,
  'tcp-stream': async () => (await import('./raw.ts')).tcpStream,
  'noise-stream': async () => (await import('./raw.ts')).noiseStream,
} as const satisfies Record<string, () => Promise<System>>

export type SystemName = keyof typeof loaders

export function loadSystem(name: SystemName): Promise<System> {
  return loaders[name]()
}
