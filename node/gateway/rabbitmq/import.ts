/**
 * Creates the exchanges, queues and bindings of a RabbitMQ from its exported definitions. `definitions.ts` reads them,
 * `plan.ts` checks them against what there is. See docs/amqp.md.
 */
import { BrokerError } from '../../broker/errors.ts'
import { anybody, type User } from '../../broker/permissions.ts'
import { GrapevineError, isError } from '../../errors.ts'
import { limits } from '../../limits.ts'
import type { Peer } from '../../types.ts'
import { AmqpError, amqpErrorOf } from '../amqp091/errors.ts'
import { bindOptionsOf, declareExchange, provideExchange } from '../amqp091/exchanges.ts'
import { adoptQueues, declareQueue, existingQueue } from '../amqp091/queues.ts'
import { brokerOf, localBrokerOf } from '../contract.ts'
import { type DefinedBinding, invalid, readDefinitions } from './definitions.ts'
import { Planner } from './plan.ts'
import type { Skipped } from './skipped.ts'
import { planUsers } from './users.ts'

export interface ImportOptions {
  peer: Peer
  /** The parsed JSON of `rabbitmqctl export_definitions`. */
  definitions: unknown
}

/** The number that exist now, whether the import created them or found them as they should be. */
export interface Imported {
  exchanges: number
  queues: number
  bindings: number
  /** Everything that has no counterpart, wholly or in part. */
  skipped: Skipped[]
}

/** A peer of another process, which imports them there. */
export interface RemoteImporter {
  importDefinitions(definitions: unknown): Promise<Imported>
}

/**
 * Resolves when all peers that are connected know everything. Rejects with `InvalidOption`, before anything is changed,
 * if the definitions cannot be read, or something exists with other settings.
 */
export async function importDefinitions({ peer, definitions }: ImportOptions): Promise<Imported> {
  const remote = peer as Peer & Partial<RemoteImporter>
  if (remote.importDefinitions !== undefined) return remote.importDefinitions(definitions)
  return importAs(anybody, { peer, definitions })
}

/** As `importDefinitions`, with the rights of a user. */
export async function importAs(user: User, options: ImportOptions): Promise<Imported> {
  try {
    return await importHere(user, options)
  } catch (error) {
    throw isRefusal(error) ? invalid(`cannot be imported: ${amqpErrorOf(error).message}`, error) : error
  }
}

const longNumber = /^-?[\d.]{16,}$/
const isRefusal = (error: unknown) => error instanceof AmqpError || error instanceof BrokerError

async function importHere(user: User, { peer, definitions }: ImportOptions): Promise<Imported> {
  const broker = localBrokerOf(peer, 'amqp')
  adoptQueues(broker)
  const scopeOf = (vhost: string) => broker.enter(user, vhost)
  const read = readDefinitions(definitions)
  const plan = await new Planner(scopeOf).plan(read)
  const users = await planUsers(brokerOf(peer), read)
  const bind = async (defined: DefinedBinding) => {
    const { vhost, source, destination, destination_type: to, routing_key: routingKey, arguments: given } = defined
    const [scope, binding] = [scopeOf(vhost), { source, routingKey, arguments: given }]
    const options = await bindOptionsOf(scope, binding)
    // The command line passes a number that JSON would round as a text, so its type is not known.
    if (Object.values(given).some((value) => typeof value === 'string' && longNumber.test(value)))
      options.types = undefined
    if (to === 'exchange') await provideExchange(scope, destination)
    if (to === 'exchange') await scope.exchanges.link('bind', destination, source, options)
    else await (await existingQueue(scope, destination)).bind('bind', source, options)
  }
  const done = { exchanges: 0, queues: 0, bindings: 0 }
  await each('exchanges', plan.exchanges, done, ({ vhost, name, declaration }) =>
    declareExchange(scopeOf(vhost), name, declaration),
  )
  await each('queues', plan.queues, done, ({ vhost, name, settings }) => declareQueue(scopeOf(vhost), name, settings))
  await each('bindings', plan.bindings, done, bind)
  for (const policy of plan.policies) await broker.setPolicy(policy.namespace, policy.name, policy)
  // Last, because the first user ends anonymous logins.
  await users.apply()
  return { ...done, skipped: [...plan.skipped, ...users.skipped] }
}

type Counts = Omit<Imported, 'skipped'>

/** Counts what is done. After a failure it begins nothing more, and rejects with the counts in the message. */
async function each<T>(
  kind: keyof Counts,
  items: readonly T[],
  done: Counts,
  act: (item: T) => Promise<unknown>,
): Promise<void> {
  const waiting = items.values()
  const failures: unknown[] = []
  const work = async () => {
    for (const item of waiting) {
      if (failures.length > 0) return
      await act(item).then(
        () => done[kind]++,
        (error) => failures.push(error),
      )
    }
  }
  await Promise.all(Array.from({ length: limits.importedAtOnce }, work))
  if (failures.length === 0) return
  const [error] = failures
  const counts = `The import stopped after ${done.exchanges} exchanges, ${done.queues} queues and ${done.bindings} bindings, and can be repeated`
  if (isError(error)) throw new GrapevineError(error.code, `${counts}: ${error.message}`, error.data, error)
  throw isRefusal(error) ? invalid(`cannot be imported. ${counts}: ${amqpErrorOf(error).message}`, error) : error
}
