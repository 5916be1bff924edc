/** The faults of receiving: a processed message comes again, a message is overtaken, or a consumer loses its group. */
import { withOverrides } from '../../base/overrides.ts'
import { expecting } from '../../base/tasks.ts'
import type { Delivery, Settleable } from '../../broker/consumer.ts'
import type { ScopeCoordinator } from '../../broker/coordinator.ts'
import { CoordinatorRefused } from '../../broker/logs.ts'
import type { BrokerQueue } from '../../broker/queue.ts'
import type { QueueCatalog } from '../../broker/queue-catalog.ts'
import type { PolledQueue } from '../../gateway/contract.ts'
import { confirmBadly, type Weather } from './sending.ts'

/** The real settlement behind each faulty one. A transaction needs it, because a commit never loses its acks. */
export const realSettlements = new WeakMap<object, Settleable>()
const overtakingMs = 500
const duplicateIn = (place: string) => `an acknowledged message of ${place} is delivered again`

export function faultyCatalog(weather: Weather, catalog: QueueCatalog): QueueCatalog {
  const faulty = (queue: BrokerQueue) =>
    withOverrides(queue, {
      take: () => queue.take().then((delivery) => delivery && faultyDelivery(weather, queue.name, delivery)),
      consume(options, sink) {
        const onDelivery = (delivery: Delivery) => sink.onDelivery(faultyDelivery(weather, queue.name, delivery))
        return queue.consume(options, withOverrides(sink, { onDelivery }))
      },
    })
  return withOverrides(catalog, {
    find: (name) => catalog.find(name).then((queue) => queue && faulty(queue)),
    declare: (...asked) => catalog.declare(...asked).then(({ queue, isNew }) => ({ queue: faulty(queue), isNew })),
  })
}

function faultyDelivery({ dice }: Weather, queue: string, delivery: Delivery): Delivery {
  const { settlement: real, attempt } = delivery
  // A temporary queue ends with its broker, so no failure can bring its messages back.
  if (attempt > 1 || real.queueReceipt === undefined) return delivery
  // A gateway acknowledges at once for a consumer without acknowledgements, which was promised no duplicates.
  let isFromClient = false
  queueMicrotask(() => {
    isFromClient = true
  })
  const isLost = () => isFromClient && dice.strikes('duplicate', `queue ${queue}`, duplicateIn(`queue ${queue}`))
  const settlement = withOverrides(real, {
    ack: () => (isLost() ? real.nack() : real.ack()),
    ackPatiently: () => (isLost() ? real.nack() : real.ackPatiently()),
  })
  realSettlements.set(settlement, real)
  return withOverrides(delivery, { settlement })
}

/** A FIFO queue promises order, and that a deleted message is gone. */
export function faultyPolledQueue(weather: Weather, queue: PolledQueue): PolledQueue {
  const { dice, clock } = weather
  const place = `queue ${queue.name}`
  const send: PolledQueue['send'] = (...message) => confirmBadly(weather, place, queue.send(...message))
  if (queue.name.endsWith('.fifo')) return withOverrides(queue, { send })
  return withOverrides(queue, {
    send,
    async receive(...asked) {
      const records = await queue.receive(...asked)
      const [first, ...others] = records
      if (first === undefined || !dice.strikes('reorder', place, `a message of ${place} is overtaken`)) return records
      clock.after(overtakingMs, () => first.returnUnused())
      return others.length > 0 ? others : queue.receive(...asked)
    },
    byReceipt(receipt) {
      const real = queue.byReceipt(receipt)
      const ack = () => (dice.strikes('duplicate', place, duplicateIn(place)) ? real.release() : real.ack())
      return withOverrides(real, { ack })
    },
  })
}

interface MemberRef {
  id: string
  instance: string | null
  generation: number
}

/** The member really leaves its group, as after a long pause, and the coordinator then refuses its request. */
export function faultyCoordinator(weather: Weather, coordinator: ScopeCoordinator): ScopeCoordinator {
  const { dice } = weather
  const isExpelled = (place: string, operation: string) =>
    operation === 'commit'
      ? dice.strikes('duplicate', place, `a member of ${place} is expelled before its commit, so records come again`)
      : dice.strikes('rebalance', place, `a member of ${place} is expelled, and the group rebalances`)
  return withOverrides(coordinator, {
    inOrder: (turns) => faultyCoordinator(weather, coordinator.inOrder(turns)),
    forGroup(group, operation, request, timeoutMs) {
      const { member = request } = request as { member?: object }
      const { id, instance, generation } = member as MemberRef
      const isMember = ['commit', 'heartbeat', 'beat'].includes(operation) && generation > 0
      const ask = () => coordinator.forGroup(group, operation, request, timeoutMs)
      if (!isMember || !isExpelled(`group ${group}`, operation)) return ask()
      const leaving = coordinator.forGroup(group, 'leave', { id, instance })
      return leaving.catch(expecting((error) => error instanceof CoordinatorRefused)).then(ask)
    },
  })
}
