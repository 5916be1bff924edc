/** The `selectors` workload: consumers with different selectors on all peers, and consumers of sticky groups. */

import type { QueueRecord } from '../../../node/index.ts'
import { background } from '../../background.ts'
import type { Plan } from '../../plan.ts'
import { Rng } from '../../world/random.ts'
import type { Application } from './application.ts'
import type { Order } from './history.ts'

interface Choice {
  where: string
  /** The same condition, written without the code under test. */
  wants(order: Order): boolean
}

/** No selector matches the region `none`. */
const choices: readonly Choice[] = [
  { where: "region = 'eu'", wants: ({ region }) => region === 'eu' },
  { where: "region = 'us'", wants: ({ region }) => region === 'us' },
  {
    where: "region IN ('eu', 'asia') AND amount > 100",
    wants: (o) => ['eu', 'asia'].includes(o.region) && o.amount > 100,
  },
  { where: "region LIKE '%s%' AND amount <= 150", wants: (o) => o.region.includes('s') && o.amount <= 150 },
]

function choicesOf({ seed }: Plan, peer: string): Choice[] {
  const random = new Rng(`${seed}/selectors/${peer}`)
  return random.sample(choices, random.int(1, 2))
}

/** Whether a consumer with a selector, or a consumer of sticky groups, wants the order. */
export function isWanted(plan: Plan, order: Order): boolean {
  return (
    order.group !== undefined || plan.peers.some(({ name }) => choicesOf(plan, name).some(({ wants }) => wants(order)))
  )
}

/** `isServed` says whether all orders are sent, and all wanted orders are acknowledged. */
export function runSelectors(app: Application, plan: Plan, isServed: () => boolean): void {
  const { random, history } = app
  background(app.sendOrders((isLate) => (random.chance(0.3) ? `${app.name}/${isLate}/${random.int(1, 2)}` : undefined)))
  for (const { where, wants } of choicesOf(plan, app.name))
    background(
      app.consume('orders', { where, concurrency: random.pick([1, 5, 100]) }, (record) => {
        const order = history.orders[record.value] as Order
        if (!wants(order)) history.wrongs.push(`${app.name} received order ${order.id}, which does not match ${where}`)
        return settle(app, record, !order.isLate && random.chance(0.1))
      }),
    )
  consumeGroups(app)
  if (app.name === plan.peers[0]?.name) background(sweep(app, plan, isServed))
}

async function settle(app: Application, record: QueueRecord<number>, isNacked = false): Promise<void> {
  const order = app.history.orders[record.value] as Order
  await app.sleep(app.random.int(1, 100))
  order.isDone ||= !isNacked
  await app.attempt(() => (isNacked ? record.nack({ delayMs: app.random.pick([0, 500]) }) : record.ack()))
}

function consumeGroups(app: Application): void {
  const { history } = app
  const consumer = {}
  background(
    app.consume('moves', { concurrency: 100 }, (record) => {
      const { id, group = '', isLate, isDone } = history.orders[record.value] as Order
      const known = history.groups.get(group)
      if (isLate && !isDone) {
        if (known !== undefined && (known.consumer !== consumer || known.last >= id))
          history.wrongs.push(
            `${app.name} received order ${id} of group ${group} out of order, or at a second consumer`,
          )
        history.groups.set(group, { consumer, last: id })
      }
      return settle(app, record)
    }),
  )
}

/** At the end, a consumer without a selector must get all unwanted orders, and none may have used an attempt. */
async function sweep(app: Application, plan: Plan, isServed: () => boolean): Promise<void> {
  while (!isServed()) await app.sleep(500)
  await app.consume('orders', { concurrency: 100 }, (record) => {
    const order = app.history.orders[record.value] as Order
    if (!isWanted(plan, order) && !order.isDone && record.attempt > 1)
      app.history.wrongs.push(`order ${order.id} used ${record.attempt - 1} attempts, although no selector matched it`)
    return settle(app, record)
  })
}
