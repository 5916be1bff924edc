/** The gateways of one running peer, with the helpers that its clients share to connect, declare queues and retry. */
import { openAmqp, openSqs } from '../../../node/streams.ts'
import type { GatewayQueuePlan, GatewaysPlan, Plan } from '../../plan.ts'
import type { SimPeer } from '../../world/peer.ts'
import { Rng } from '../../world/random.ts'
import type { Stage } from '../stage.ts'
import { AmqpClient } from './amqp-client.ts'
import { deadQueue } from './draw.ts'
import { ClientError } from './pipe.ts'
import { SqsClient } from './sqs-client.ts'

/** The time after the faults that peers need to reconnect and to apply overdue queue rules. */
export const calmAfterMs = 20_000
export const workExchange = 'work'
const deadExchange = 'dlx'

export class Machine {
  readonly stage: Stage
  readonly name: string
  readonly random: Rng
  readonly safetyMs: number
  readonly sqs: SqsClient
  readonly #plan: GatewaysPlan
  readonly #accept: Parameters<typeof AmqpClient.connect>[0]

  private constructor(stage: Stage, plan: Plan, name: string, { amqp, sqs }: Awaited<ReturnType<typeof gatewaysOf>>) {
    this.stage = stage
    this.name = name
    this.random = new Rng(`${plan.seed}/gateways/${name}/${stage.history.now}`)
    this.safetyMs = plan.safetyMs
    this.sqs = new SqsClient((socket) => sqs.server.emit('connection', socket), this.random)
    this.#plan = plan.workload.gateways as GatewaysPlan
    this.#accept = (stream) => amqp.listener.accept(stream)
  }

  static async open(stage: Stage, plan: Plan, host: SimPeer): Promise<Machine> {
    return new Machine(stage, plan, host.name, await gatewaysOf(host))
  }

  /** Calls `act`, and retries after each `ClientError` until the call succeeds. */
  async persist(queue: string, act: () => Promise<void>): Promise<void> {
    for (;;) {
      try {
        return await act()
      } catch (error) {
        if (!(error instanceof ClientError)) throw error
        this.stage.history.gateways.failures.set(`${queue} ${this.name}`, error.message)
      }
      await this.stage.world.sleep(this.random.int(300, 1_500))
    }
  }

  /** Opens a connection, calls `act` with it, and closes the connection afterwards. */
  async connected(act: (client: AmqpClient) => Promise<void>): Promise<void> {
    const client = await AmqpClient.connect(this.#accept, this.random)
    await act(client).finally(() => client.drop())
  }

  async declareDead(client: AmqpClient): Promise<void> {
    const internal = this.#plan.isInternal
    await client.call('exchange.declare', { exchange: deadExchange, type: 'fanout', durable: true, internal })
    await client.call('queue.declare', { queue: deadQueue, durable: true })
    await client.call('queue.bind', { queue: deadQueue, exchange: deadExchange })
  }

  /** Declares the queue over AMQP or SQS, depending on its kind, and binds the queue. */
  async declare(client: AmqpClient, queue: GatewayQueuePlan): Promise<void> {
    const { name, kind, autoDelete = false } = queue
    await this.declareDead(client)
    if (kind === 'sqs') await this.sqs.call('CreateQueue', { QueueName: name, Attributes: sqsAttributes })
    else if (kind === 'fifo') await this.sqs.call('CreateQueue', { QueueName: name, Attributes: fifoAttributes })
    else
      await client.call('queue.declare', {
        queue: name,
        durable: kind !== 'temporary',
        autoDelete,
        arguments: argumentsOf(queue),
      })
    await client.call('exchange.declare', { exchange: workExchange, type: 'direct', durable: true })
    await client.call('queue.bind', { queue: name, exchange: workExchange, routingKey: name })
    this.stage.history.gateways.declared.add(name)
  }
}

async function gatewaysOf({ peer }: SimPeer) {
  return { amqp: await openAmqp({ peer }), sqs: await openSqs({ peer }) }
}

const sqsAttributes = {
  VisibilityTimeout: '2',
  RedrivePolicy: JSON.stringify({ deadLetterTargetArn: `arn:aws:sqs:any:0:${deadQueue}`, maxReceiveCount: 2 }),
}

const fifoAttributes = { FifoQueue: 'true', VisibilityTimeout: '5' }

function argumentsOf({
  kind,
  ttlMs,
  unusedMs,
  maxLength,
  isRefusing,
}: GatewayQueuePlan): Record<string, string | number> {
  return {
    'x-dead-letter-exchange': deadExchange,
    ...(kind === 'quorum' && { 'x-queue-type': 'quorum' }),
    ...(ttlMs !== undefined && { 'x-message-ttl': ttlMs }),
    ...(unusedMs !== undefined && { 'x-expires': unusedMs }),
    ...(maxLength !== undefined && {
      'x-max-length': maxLength,
      'x-overflow': isRefusing ? 'reject-publish' : 'drop-head',
    }),
  }
}
