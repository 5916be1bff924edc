/**
 * Creates the exchanges, queues and bindings of a RabbitMQ from its exported definitions. `definitions.ts` reads them,
 * `plan.ts` checks them against what there is. See docs/amqp.md.
 */
import { GrapevineError, isError } from '../../errors.ts'
import { limits } from '../../limits.ts'
import type { Peer } from '../../types.ts'
import { AmqpError } from '../amqp091/errors.ts'
import { Exchanges } from '../amqp091/exchanges.ts'
import { coreNameOf } from '../amqp091/names.ts'
import { Queues } from '../amqp091/queues.ts'
import { brokerOf } from '../contract.ts'
import { type DefinedBinding, invalid, readDefinitions } from './definitions.ts'
import { importer, Planner } from './plan.ts'
import type { Skipped } from './skipped.ts'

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
  try {
    return await importHere(peer, definitions)
  } catch (error) {
    throw error instanceof AmqpError ? invalid(`cannot be imported: ${error.message}`, error) : error
  }
}

async function importHere(peer: Peer, definitions: unknown): Promise<Imported> {
  const broker = brokerOf(peer)
  const { router, temporary, queueRegistry: registry } = broker
  if (router === undefined || temporary === undefined || registry === undefined)
    throw invalid('can only be imported by a peer that `createPeer` or `connectPeer` returned')
  // Only durable queues are created here. Servers of AMQP look after their dead letters.
  const queues = new Queues({ broker, registry, temporary, onDead: () => undefined, onForwarding: () => undefined })
  const exchanges = new Exchanges(broker, router)
  const read = readDefinitions(definitions)
  const plan = await new Planner(queues, await peer.exchanges()).plan(read)

  const bind = async (binding: DefinedBinding) => {
    const { vhost, source, destination, destination_type: to, routing_key: routingKey, arguments: given } = binding
    const core = coreNameOf(vhost, destination)
    if (to === 'exchange') await exchanges.expect(vhost, destination)
    await exchanges.change('bind', vhost, { source, routingKey, arguments: given }, async (from, options) => {
      if (to === 'exchange') await (await peer.exchange(core)).bind(from, options)
      else await broker.bindings.bind(core, from, options)
    })
  }
  const done = { exchanges: 0, queues: 0, bindings: 0 }
  await each('exchanges', plan.exchanges, done, (each) => exchanges.declare(each.vhost, each.name, each.declaration))
  await each('queues', plan.queues, done, ({ vhost, name, settings }) =>
    queues.declare(vhost, name, settings, importer),
  )
  await each('bindings', plan.bindings, done, bind)
  return { ...done, skipped: [...plan.skipped] }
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
  throw error instanceof AmqpError ? invalid(`cannot be imported. ${counts}: ${error.message}`, error) : error
}
