/** Finds and declares queues as RabbitMQ does. The core stores the queues and applies their rules. */

import { jsonOf } from '../../base/wire/json.ts'
import type { Broker } from '../../broker/broker.ts'
import type { BrokerQueue } from '../../broker/queue.ts'
import type { Declaration, Declared, Rules } from '../../broker/queue-catalog.ts'
import type { Scope } from '../../broker/scope.ts'
import {
  checkArguments,
  givenRulesOf,
  isCompared,
  type QueueSettings,
  rulesOf,
  storedSettings,
  withBigInts,
} from './arguments.ts'
import { AmqpError, lockedError } from './errors.ts'
import { checkQueueType } from './invalid.ts'
import { queueArguments } from './options.ts'

const protocol = 'amqp'
const serverNamePrefix = 'amq.gen-'
/** The pseudo-queue for direct reply-to. Clients consume from this name, and set it as the `reply-to` property. */
export const replyTo = 'amq.rabbitmq.reply-to'

/** Tells the core how to derive queue rules from AMQP settings. */
export function adoptQueues(broker: Broker): void {
  broker.adopt(protocol, storedSettings, rulesOf)
}

/** Returns the AMQP settings of a queue, or undefined if the queue was not declared through AMQP. */
export function settingsOf(queue: BrokerQueue): QueueSettings | undefined {
  return jsonOf(queue.settings(protocol), storedSettings)
}

export function typeOf(settings: QueueSettings | undefined): 'classic' | 'quorum' | 'stream' {
  return queueArguments.read(settings?.arguments ?? {}, 'x-queue-type') ?? 'classic'
}

/** Finds a queue. Rejects with `AmqpError` if it does not exist. */
export async function existingQueue({ queues, namespace }: Scope, name: string): Promise<BrokerQueue> {
  const queue = await queues.find(name)
  if (queue === undefined) throw new AmqpError('NOT_FOUND', `no queue '${name}' in vhost '${namespace}'`)
  return queue
}

/**
 * Creates the queue if it does not exist. A generated name begins with `prefix`. Rejects with `AmqpError` if the queue
 * exists with different settings.
 */
export async function declareQueue(
  scope: Scope,
  name: string,
  asked: QueueSettings,
  prefix = serverNamePrefix,
): Promise<Declared> {
  checkArguments(asked.arguments, name, scope)
  const settings = await withDefaultType(scope, name, asked)
  checkQueueType(name, settings)
  const declaration = declarationOf(scope, name, settings)
  if (name === '' && declaration.kind !== 'durable')
    return { queue: await scope.queues.generate(prefix, declaration), isNew: true }
  const declared = await scope.queues.declare(name || `${prefix}${crypto.randomUUID()}`, declaration)
  if (declared.isNew) return declared
  await checkSame(declared.queue, settings, scope.namespace)
  const given = givenRulesOf(scope.namespace, settings)
  if (Object.keys(given).length > 0 && settingsOf(declared.queue) === undefined) await declared.queue.addRules(given)
  return declared
}

function isQuorumByDefault(
  scope: Scope,
  name: string,
  { durable, exclusive, autoDelete, arguments: given }: QueueSettings,
): boolean {
  const isFit = name !== '' && durable && !exclusive && !autoDelete
  return isFit && given['x-queue-type'] === undefined && scope.setting('default_queue_type') === 'quorum'
}

/** Adds the vhost's default queue type. A queue that is older than the default keeps its type. */
export async function withDefaultType(scope: Scope, name: string, asked: QueueSettings): Promise<QueueSettings> {
  if (!isQuorumByDefault(scope, name, asked)) return asked
  const known = await scope.queues.find(name)
  if (known !== undefined && settingsOf(known)?.arguments['x-queue-type'] !== 'quorum') return asked
  return { ...asked, arguments: { ...asked.arguments, 'x-queue-type': 'quorum' } }
}

/** Creates the queue that receives a client's replies in RabbitMQ's direct reply-to. The client never declares it. */
export function createReplies(scope: Scope, separator: '-' | '.g-' = '-'): Promise<BrokerQueue> {
  const settings = { durable: false, exclusive: true, autoDelete: false, arguments: {} }
  return scope.queues.generate(replyTo + separator, declarationOf(scope, '', settings), { needsRight: false })
}

/**
 * A queue that can build up a backlog is stored on disk even without `durable`. A queue with a length limit or a time
 * to live stays in memory, where these rules are exact.
 */
function kindOf(name: string, { exclusive, durable }: QueueSettings, rules: Rules): Declaration['kind'] {
  if (exclusive) return 'exclusive'
  const isBounded = (rules.maxLength ?? rules.maxBytes ?? rules.expiresMs) !== undefined
  return durable || (name !== '' && !rules.autoDelete && !isBounded) ? 'durable' : 'temporary'
}

export function isStoredOnDisk(vhost: string, name: string, settings: QueueSettings): boolean {
  return kindOf(name, settings, rulesOf(vhost, settings)) === 'durable'
}

function declarationOf({ namespace }: Scope, name: string, settings: QueueSettings): Declaration {
  const rules = rulesOf(namespace, settings)
  return {
    kind: kindOf(name, settings, rules),
    rules,
    protocol,
    settings: JSON.parse(JSON.stringify(settings, withBigInts)),
  }
}

/**
 * Rejects with `AmqpError` if the requested settings (`asked`) conflict with those of the existing queue. If the queue
 * was not declared through AMQP, any settings are accepted that do not contradict a file of definitions.
 */
export async function checkSame(queue: BrokerQueue, asked: QueueSettings, vhost: string): Promise<void> {
  const { name } = queue
  const has = settingsOf(queue)
  if (queue.isLocked || (has !== undefined && has.exclusive !== asked.exclusive)) throw lockedError(name)
  const rule = has === undefined && queue.conflictWith(givenRulesOf(vhost, asked))
  const conflict = `inequivalent arg for queue '${name}' in vhost '${vhost}': its definition has another ${rule}`
  if (rule) throw new AmqpError('PRECONDITION_FAILED', conflict)
  const refuse = (argument: string, received: unknown, current: unknown) => {
    const shown = (value: unknown) => (value === undefined ? 'none' : `'${value}'`)
    const sentence = `inequivalent arg '${argument}' for queue '${name}' in vhost '${vhost}': received ${shown(received)} but current is ${shown(current)}`
    return new AmqpError('PRECONDITION_FAILED', sentence)
  }
  if (has === undefined) {
    if (asked.arguments['x-queue-type'] === 'stream') throw refuse('x-queue-type', 'stream', 'classic')
    return
  }
  if (has.durable !== asked.durable) throw refuse('durable', asked.durable, has.durable)
  if (has.autoDelete !== asked.autoDelete) throw refuse('auto_delete', asked.autoDelete, has.autoDelete)
  const defaults: QueueSettings['arguments'] = { 'x-queue-type': 'classic' }
  for (const argument of new Set([...Object.keys(has.arguments), ...Object.keys(asked.arguments)])) {
    if (!isCompared(argument, queue.isStream)) continue
    const [received, current] = [asked, has].map((settings) => settings.arguments[argument] ?? defaults[argument])
    if (received !== current) throw refuse(argument, received, current)
  }
}
