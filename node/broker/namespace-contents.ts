/** Finds and deletes the contents of namespaces. The prefix of an object's stored name identifies its namespace. */

import { nameOf, namespaceOf } from '../base/wire/namespace.ts'
import { isLogTopic, isOwn } from '../base/wire/topic.ts'
import type { Logs } from '../messaging/log-api/logs.ts'
import { codecOf } from '../messaging/topic/codec.ts'
import type { ReplicaPlacement } from '../messaging/topic/placement.ts'
import type { BrokerParts } from './parts.ts'

export interface ContentParts
  extends Pick<
    BrokerParts,
    'topics' | 'groups' | 'queues' | 'temporary' | 'routing' | 'policies' | 'users' | 'schemas'
  > {
  readonly placement: ReplicaPlacement
  readonly logs: Logs
}

export interface Content {
  readonly kind: 'users' | 'policies' | 'exchanges' | 'queues' | 'logs' | 'topics' | 'schemas'
  readonly namespace: string
  /** The object's name without the namespace's prefix. */
  readonly name: string
  delete(): Promise<unknown>
}

/** Yields the size of each topic, queue and partition that this peer stores. */
export function* storedSizes(
  parts: Pick<ContentParts, 'placement' | 'logs'>,
): Generator<{ namespace: string; bytes: number }> {
  const { placement, logs } = parts
  for (const [topic] of placement.held()) {
    const log = isLogTopic(topic) ? logs.entries.ofTopic(topic) : undefined
    const name = log?.queue?.name ?? log?.name ?? topic
    // A partition's removed records do not count, although they stay on disk until their whole segment is removed.
    const bytes = logs.partition(topic)?.bytes ?? placement.openedLog(topic)?.bytes ?? 0
    if (!isOwn(name)) yield { namespace: namespaceOf(name), bytes }
  }
}

/**
 * Returns the contents of all namespaces, in the order in which to delete them. Permissions come first, because
 * clearing them disconnects clients that would otherwise declare their queues again. Exchanges come before queues, so
 * that no more messages are routed to the queues.
 */
export async function contentsOf(parts: ContentParts): Promise<Content[]> {
  const { topics, queues, temporary, routing, policies, users, placement, logs } = parts
  const { catalog } = queues.rules
  const exchanges = await routing.exchanges()
  const durable = new Set(catalog.names())
  const stored = (kind: Content['kind'], name: string, remove: Content['delete'], shown = nameOf(name)): Content => ({
    kind,
    namespace: namespaceOf(name),
    name: shown,
    delete: remove,
  })
  return [
    ...users.accounts.all().flatMap(({ name, namespaces }) =>
      namespaces.map(
        (namespace): Content => ({
          kind: 'users',
          namespace,
          name,
          delete: () => users.clearRights(name, namespace),
        }),
      ),
    ),
    ...policies.list().map(({ namespace, name, isOperator }): Content => {
      return {
        kind: 'policies',
        namespace,
        name,
        delete: () => queues.rules.setPolicy(namespace, name, undefined, isOperator),
      }
    }),
    ...exchanges.map(({ name }) => stored('exchanges', name, () => routing.delete(name), routing.nameOf(name))),
    ...[...new Set(temporary.names())].map((name) =>
      stored('queues', name, async () => temporary.open(name)?.delete()),
    ),
    ...[...durable].map((name) => stored('queues', name, () => queues.delete(name), catalog.nameOf(name))),
    ...logs.entries
      .all()
      .filter(({ name }) => !isOwn(name))
      .map((entry) => stored('logs', logs.entries.summaryOf(entry).name, () => logs.delete(entry))),
    ...[...placement.known()]
      .filter((name) => !isOwn(name) && !durable.has(name))
      .map((name) => stored('topics', name, () => topics.topic(name, codecOf('bytes')).delete())),
    ...parts.schemas.contents(),
  ]
}
