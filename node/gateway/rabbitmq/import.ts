/**
 * Creates exchanges, queues and bindings from definitions exported by RabbitMQ. `definitions.ts` parses the
 * definitions, and `plan.ts` checks them against the current state of the cluster. See docs/protocols/amqp.md.
 */

import { GrapevineError, isError } from '../../base/errors.ts'
import { limits } from '../../base/limits.ts'
import type { ApplyOptions, Peer } from '../../base/types.ts'
import { BrokerError } from '../../broker/errors.ts'
import { anybody } from '../../broker/permissions.ts'
import { AmqpError, amqpErrorOf } from '../amqp091/errors.ts'
import { bindOptionsOf, declareExchange, provideExchange } from '../amqp091/exchanges.ts'
import { adoptQueues, declareQueue, existingQueue } from '../amqp091/queues.ts'
import { brokerOf } from '../contract.ts'
import { type DefinedBinding, invalid, readDefinitions } from './definitions.ts'
import { Planner } from './plan.ts'
import { planQuotas } from './quotas.ts'
import { planSettings } from './settings-plan.ts'
import type { Skipped } from './skipped.ts'
import { Undo } from './undo.ts'
import { planUsers } from './users.ts'

/** The peer, and the parsed definitions that RabbitMQ has exported. */
export interface ImportOptions {
  peer: Peer
  /** The parsed JSON of `rabbitmqctl export_definitions`. */
  definitions: unknown
}

type Import = ImportOptions & Pick<ApplyOptions, 'dryRun' | 'skipConflicts'>

/** The result of an import. The counts include objects that already existed with the same settings. */
export interface Imported {
  exchanges: number
  queues: number
  bindings: number
  /** The definitions that Grapevine does not support, and that were therefore skipped completely or in part. */
  skipped: Skipped[]
}

/** A client object for a peer that runs in another process. That process performs the import. */
export interface RemoteImporter {
  importDefinitions(definitions: unknown): Promise<Imported>
}

/**
 * Imports the definitions, and resolves when all friends have received them.
 *
 * Rejects with `InvalidOption` if the definitions are invalid, or conflict with the settings of an existing object. In
 * both cases, nothing is changed. If the import fails after it has made changes, it rolls them back.
 */
export async function importDefinitions({ peer, definitions }: ImportOptions): Promise<Imported> {
  return (peer as Partial<RemoteImporter>).importDefinitions?.(definitions) ?? importHere({ peer, definitions })
}

/** Needs a peer in this process. */
export async function importHere(options: Import): Promise<Imported> {
  try {
    return await planAndImport(options)
  } catch (error) {
    throw isRefusal(error) ? invalid(`cannot be imported: ${amqpErrorOf(error).message}`, error) : error
  }
}

const longNumber = /^-?[\d.]{16,}$/
const isRefusal = (error: unknown) => error instanceof AmqpError || error instanceof BrokerError

async function planAndImport({ peer, definitions, dryRun, skipConflicts }: Import): Promise<Imported> {
  const broker = brokerOf(peer, 'amqp')
  adoptQueues(broker)
  const scopeOf = (vhost: string) => broker.enter(anybody, vhost)
  const read = readDefinitions(definitions)
  const plan = await new Planner(scopeOf, skipConflicts).plan(read)
  const users = await planUsers(broker, read)
  const bind = async (defined: DefinedBinding) => {
    const { vhost, source, destination, destination_type: to, routing_key: routingKey, arguments: given } = defined
    const [scope, binding] = [scopeOf(vhost), { source, routingKey, arguments: given }]
    const options = await bindOptionsOf(scope, binding)
    // A long string of digits may have been a number in the exported file, because the command-line tool turns very
    // long numbers into strings to preserve their digits. The original type of such an argument is unknown, so make the
    // binding compare headers as text.
    if (Object.values(given).some((value) => typeof value === 'string' && longNumber.test(value)))
      options.types = undefined
    if (to === 'exchange') await provideExchange(scope, destination)
    if (to === 'exchange') await scope.exchanges.link('bind', destination, source, options)
    else await (await existingQueue(scope, destination)).bind('bind', source, options)
  }
  const quotas = await planQuotas(peer.users, read)
  const settings = planSettings(broker, read)
  const counts = { exchanges: plan.exchanges.length, queues: plan.queues.length, bindings: plan.bindings.length }
  const result = () => ({ ...counts, skipped: [plan, settings, quotas, users].flatMap(({ skipped }) => skipped) })
  if (dryRun) return result()
  const undo = new Undo()
  try {
    await settings.apply(undo)
    await each(plan.exchanges, async ({ vhost, name, declaration }) => {
      const { exchanges } = scopeOf(vhost)
      if (exchanges.known(name) === undefined) undo.add(() => exchanges.delete(name, { ifUnused: false }))
      await declareExchange(scopeOf(vhost), name, declaration)
    })
    await each(plan.queues, async ({ vhost, name, settings }) => {
      const { queue, isNew } = await declareQueue(scopeOf(vhost), name, settings)
      // A rollback deletes the queue only if it is empty and unused, because a client may have started to use it.
      if (isNew) undo.add(() => queue.delete({ ifEmpty: true, ifUnused: true }))
    })
    for (const [vhost, own] of Map.groupBy(plan.bindings, ({ vhost }) => vhost))
      await undo.addBindings(scopeOf(vhost), own)
    await each(plan.bindings, bind)
    const policies = await broker.policies()
    for (const policy of plan.policies) {
      const { namespace, name, isOperator } = policy
      const before = policies.find(
        (each) => each.namespace === namespace && each.name === name && each.isOperator === isOperator,
      )
      undo.add(() => broker.setPolicy(namespace, name, before, isOperator))
      await broker.setPolicy(namespace, name, policy)
    }
    await quotas.apply(undo)
    // Import users last, because creating the first user disables anonymous logins.
    await users.apply(undo)
  } catch (error) {
    // Peers that start together import the same file, so a rollback would delete objects that the others serve.
    if (skipConflicts) throw error
    throw failureOf(error, await undo.run())
  }
  return result()
}

function failureOf(error: unknown, left: number): unknown {
  const state =
    left === 0 ? 'Nothing was changed' : `${left} changes could not be rolled back, but the import can be repeated`
  if (isError(error)) return new GrapevineError(error.code, `${state}: ${error.message}`, error.data, error)
  return isRefusal(error) ? invalid(`cannot be imported. ${state}: ${amqpErrorOf(error).message}`, error) : error
}

/** Processes items concurrently. After a failure, starts no more items, and rejects once the running items finish. */
async function each<T>(items: readonly T[], act: (item: T) => Promise<unknown>): Promise<void> {
  const waiting = items.values()
  const failures: unknown[] = []
  const work = async () => {
    for (const item of waiting) {
      if (failures.length > 0) return
      await act(item).catch((error) => failures.push(error))
    }
  }
  await Promise.all(Array.from({ length: limits.importedAtOnce }, work))
  if (failures.length > 0) throw failures[0]
}
