/** A consumer of a shared Pulsar subscription. It holds each message for a while, and then settles it. */
import { Rng } from '../../world/random.ts'
import type { PulsarConnection, PulsarEvents } from './connection.ts'
import type { PulsarPlan } from './draw.ts'
import { type PulsarMessage, pulsarTopic } from './history.ts'
import { connect, type Site } from './site.ts'

const [shared, earliest, individual] = [1, 1, 0]
const subscription = { topic: pulsarTopic, subscription: 'workers', type: shared, initialPosition: earliest }
const permits = 20
const openMs = 15_000

export async function runConsumer(site: Site, name: string, plan: PulsarPlan['consumers'][number]): Promise<never> {
  const { history } = site
  const random = new Rng(`${site.plan.seed}/pulsar/${name}`)
  for (;;) {
    const held = new Set<number>()
    const onMessage: PulsarEvents['onMessage'] = (id, text) => {
      const offset = Number(id.entryId)
      place(site, offset, text)
      if (held.has(offset))
        history.pulsar.wrong.push({ text: `${name} got offset ${offset} again while holding it`, at: history.now })
      held.add(offset)
      const isCalm = history.now >= site.plan.safetyMs
      const settle = () => {
        held.delete(offset)
        if (!isCalm && random.chance(plan.nacks)) connection.write('redeliver', { consumerId: 0, ids: [id] })
        else connection.write('ack', { consumerId: 0, type: individual, ids: [id] })
        connection.write('flow', { consumerId: 0, permits: 1 })
      }
      setTimeout(settle, random.int(1, isCalm ? 50 : plan.holdMsMax))
    }
    const connection: PulsarConnection = await connect(site, random, { onMessage })
    if (await connection.open('subscribe', { ...subscription, consumerId: 0, requestId: 0 }, openMs))
      connection.write('flow', { consumerId: 0, permits })
    await connection.closed
  }
}

function place({ history: { pulsar, now } }: Site, offset: number, text: string): void {
  const [id = -1, connection = 0] = text.split(' ').map(Number)
  const message = pulsar.messages[id] as PulsarMessage
  const known = pulsar.entries.get(offset) ?? { message, connection, seenAt: now }
  pulsar.entries.set(offset, known)
  if (known.message !== message)
    pulsar.wrong.push({ text: `offset ${offset} held message ${known.message.id}, and now holds ${id}`, at: now })
}
