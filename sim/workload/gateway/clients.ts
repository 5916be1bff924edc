/**
 * The client applications of the `gateways` workload. Each runs on its peer's machine, and ends when that peer does.
 */

import { expecting } from '../../../node/base/tasks.ts'
import type { GatewayConsumerPlan, GatewayQueuePlan, GatewaySenderPlan, GatewaysPlan, Plan } from '../../plan.ts'
import type { SimPeer } from '../../world/peer.ts'
import type { Stage } from '../stage.ts'
import type { AmqpClient } from './amqp-client.ts'
import { deadQueue } from './draw.ts'
import { fifoGroupOf } from './history.ts'
import { calmAfterMs, Machine, workExchange } from './machine.ts'
import { ClientError } from './pipe.ts'

/** Consumers reject every seventh message. */
const isPoison = ({ id }: { id: number }) => id % 7 === 3

const ifClientError = expecting((error) => error instanceof ClientError)

export async function runClients(stage: Stage, plan: Plan, gateways: GatewaysPlan, host: SimPeer): Promise<void> {
  const machine = await Machine.open(stage, plan, host)
  const isHere = ({ peer }: { peer: string }) => peer === host.name
  const running = gateways.queues.flatMap((queue) => [
    ...queue.senders.filter(isHere).map((sender) => send(machine, queue, sender)),
    ...queue.consumers
      .filter(isHere)
      .map((consumer) => (consumer.protocol === 'sqs' ? poll(machine, queue) : consume(machine, queue, consumer))),
  ])
  await Promise.all([...running, gateways.deadReader === host.name && readDead(machine)])
}

/**
 * Sends messages during the faults, and a final burst after the cluster has recovered. Declares the queue only if the
 * queue may be missing.
 */
async function send(machine: Machine, queue: GatewayQueuePlan, plan: GatewaySenderPlan): Promise<void> {
  const { history, world } = machine.stage
  const calmAt = Math.max(machine.safetyMs + calmAfterMs, history.now + calmAfterMs / 2)
  const sendOne = async (client: AmqpClient, bytes: number) => {
    const message = history.gateways.send(queue.name, machine.name)
    const text = `${message.id} `.padEnd(bytes, 'x')
    const fifo = queue.kind === 'fifo' && {
      MessageGroupId: fifoGroupOf(message),
      MessageDeduplicationId: `${message.id}`,
    }
    const post = () =>
      machine.sqs
        .call('SendMessage', { QueueUrl: queue.name, MessageBody: text, ...fifo })
        .then(() => true, ifClientError)
    const isConfirmed = await (plan.protocol === 'sqs'
      ? post()
      : client.publish(machine.random.pick(['', workExchange]), queue.name, text))
    if (isConfirmed) message.confirmedAt = history.now
    world.trace.text(`${message.id} ${isConfirmed === true}`)
    // An SDK repeats a send whose answer it has missed.
    if (fifo && machine.random.chance(0.2)) await post()
    return isConfirmed
  }
  let mayBeMissing = !history.gateways.declared.has(queue.name)
  await machine.persist(queue.name, () =>
    machine.connected(async (client) => {
      if (mayBeMissing) await machine.declare(client, queue)
      mayBeMissing = true
      while (history.now < machine.safetyMs) {
        if (!(await sendOne(client, 20))) throw new ClientError('a message was refused')
        await world.sleep(plan.everyMs * (0.5 + machine.random.float()))
      }
      await world.sleep(calmAt - history.now)
      const outcomes = await Promise.all(Array.from({ length: plan.backlog }, () => sendOne(client, plan.bytes)))
      if (!outcomes.includes(true)) throw new ClientError('all messages were refused')
    }),
  )
  history.gateways.finished.set(`${queue.name} ${machine.name}`, history.now)
}

/** Runs an AMQP consumer. A `steady` consumer never reconnects voluntarily, because reconnecting would hide a stall. */
function consume(machine: Machine, queue: GatewayQueuePlan, { habit, prefetch }: GatewayConsumerPlan): Promise<void> {
  const { history, world } = machine.stage
  const work = async (client: AmqpClient) => {
    await machine.declare(client, queue)
    await client.call('basic.qos', habit === 'busy' ? { prefetchCount: 1, global: true } : { prefetchCount: prefetch })
    await client.call('basic.consume', { queue: queue.name, exclusive: queue.isExclusive === true })
    const subscription = history.gateways.subscribe(queue.name, machine.name)
    client.listen(({ deliveryTag, redelivered, text }) => {
      const message = history.gateways.receive(text, machine.name, redelivered)
      if (habit === 'busy') subscription.holds = message.id
      if (habit !== 'steady') return
      setTimeout(
        () => {
          if (subscription.endedAt !== undefined) return
          message[isPoison(message) ? 'isRejected' : 'isDone'] = true
          message.settledAt ??= history.now
          client.send(isPoison(message) ? 'basic.reject' : 'basic.ack', { deliveryTag })
        },
        machine.random.int(1, 50),
      )
    })
    // A `visiting` consumer disconnects without acknowledging the messages that it has received.
    if (habit === 'visiting') setTimeout(() => client.drop('the visit is over'), machine.random.int(500, 4_000))
    await client.ended.finally(() => {
      subscription.endedAt = history.now
    })
  }
  const visit = async () => {
    if (habit === 'visiting') await world.sleep(machine.random.int(0, 3_000))
    await machine.connected(work)
  }
  return machine.persist(queue.name, visit)
}

function poll(machine: Machine, queue: GatewayQueuePlan): Promise<void> {
  const { history } = machine.stage
  const QueueUrl = queue.name
  return machine.persist(queue.name, async () => {
    await machine.connected((client) => machine.declare(client, queue))
    for (;;) {
      const counted = queue.kind === 'quorum' && { AttributeNames: ['ApproximateReceiveCount'] }
      const asked = { QueueUrl, MaxNumberOfMessages: 10, WaitTimeSeconds: 20, ...counted }
      const { Messages = [] } = await machine.sqs.call('ReceiveMessage', asked)
      const received = Messages.map((each) => ({
        ...each,
        message: history.gateways.receive(
          each.Body,
          machine.name,
          Number(each.Attributes?.ApproximateReceiveCount) > 1,
        ),
      }))
      for (const { message, ReceiptHandle } of received) {
        if (queue.kind === 'sqs' && isPoison(message)) continue
        message.isDone = true
        await machine.sqs.call('DeleteMessage', { QueueUrl, ReceiptHandle })
        message.settledAt ??= history.now
      }
    }
  })
}

function readDead(machine: Machine): Promise<void> {
  const { history } = machine.stage
  return machine.persist(deadQueue, () =>
    machine.connected(async (client) => {
      await machine.declareDead(client)
      client.listen(({ deliveryTag, text, properties }) => {
        const [death] = Object(properties.headers)['x-death'] ?? []
        history.gateways.messageOf(text).deaths.push({ reason: String(death?.reason), at: history.now })
        client.send('basic.ack', { deliveryTag })
      })
      await client.call('basic.consume', { queue: deadQueue })
      await client.ended
    }),
  )
}
