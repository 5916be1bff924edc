/** The producers, consumers and watchers of one connection, and the commands that are addressed to them. */
import { limits } from '../../base/limits.ts'
import type { Long } from '../../base/wire/pulsar-fields.ts'
import { Consumer } from './consumer.ts'
import { fail, PulsarError } from './errors.ts'
import type { Command, Frame } from './frames.ts'
import { Producer, unrequested } from './producer.ts'
import { libraryOf } from './refusals.ts'
import { failureOf, reporting, type Session } from './session.ts'
import { Watchers } from './watchers.ts'

/** Each public method except `onRoom` and `closeAll` handles the command of the same name. */
export class Handles {
  readonly #session: Session
  readonly #producers = new Map<Long, Producer>()
  readonly #consumers = new Map<Long, Consumer>()
  readonly #watchers: Watchers

  constructor(session: Session) {
    this.#session = session
    this.#watchers = new Watchers(session)
  }

  get count(): number {
    return this.#producers.size + this.#consumers.size
  }

  producer(request: Command<'producer'>): Promise<void> {
    return this.#open(this.#producers, request.producerId, (onClosed) => new Producer(this.#session, request, onClosed))
  }

  async subscribe(request: Command<'subscribe'>): Promise<void> {
    const { consumerId, requestId } = request
    const { send, about } = this.#session
    try {
      await this.#open(this.#consumers, consumerId, (onClosed) => new Consumer(this.#session, request, onClosed))
    } catch (error) {
      send('error', { requestId, ...failureOf(error) })
      // After the error, the C++ client considers its consumer connected, and would never try again.
      if (libraryOf(about.software) === 'cpp' && !this.#consumers.has(consumerId))
        send('closeConsumer', { consumerId, requestId: unrequested })
    }
  }

  /** A client may still send to a producer that this peer has just closed. It sends those entries again later. */
  send(command: Command<'send'>, frame: Frame): void {
    this.#producers.get(command.producerId)?.onSend(command, frame)
  }

  flow({ consumerId, permits }: Command<'flow'>): void {
    this.#consumers.get(consumerId)?.onFlow(permits)
  }

  ack(command: Command<'ack'>): void {
    const { consumerId, requestId } = command
    const consumer = this.#consumers.get(consumerId)
    if (consumer !== undefined) consumer.onAck(command)
    else if (requestId !== undefined)
      this.#session.send('ackResponse', { consumerId, requestId, ...failureOf(noConsumer()) })
  }

  redeliver(command: Command<'redeliver'>): void {
    this.#consumers.get(command.consumerId)?.onRedeliver(command)
  }

  async closeProducer({ producerId, requestId }: Command<'closeProducer'>): Promise<void> {
    await this.#producers.get(producerId)?.close()
    this.#session.send('success', { requestId })
  }

  async closeConsumer({ consumerId, requestId }: Command<'closeConsumer'>): Promise<void> {
    await this.#consumers.get(consumerId)?.close()
    this.#session.send('success', { requestId })
  }

  async unsubscribe({ consumerId, requestId, isForced = false }: Command<'unsubscribe'>): Promise<void> {
    const asking = this.#session.client.awaitsChange()
    if (asking !== undefined && !(await asking)) return
    await this.#consumerOf(consumerId).unsubscribe(isForced)
    this.#session.send('success', { requestId })
  }

  async seek(command: Command<'seek'>): Promise<void> {
    const asking = this.#session.client.awaitsChange()
    if (asking !== undefined && !(await asking)) return
    await this.#consumerOf(command.consumerId).seek(command)
    this.#session.send('success', { requestId: command.requestId })
  }

  async lastId({ consumerId, requestId }: Command<'lastId'>): Promise<void> {
    this.#session.send('lastIdResponse', { requestId, ...(await this.#consumerOf(consumerId).lastId()) })
  }

  async consumerStats({ consumerId, requestId }: Command<'consumerStats'>): Promise<void> {
    const asking = this.#consumers.get(consumerId)?.stats() ?? Promise.reject(noConsumer())
    this.#session.send('consumerStatsResponse', { requestId, ...(await asking.catch(failureOf)) })
  }

  watch(request: Command<'watch'>): Promise<void> {
    return this.#watchers.watch(request)
  }

  unwatch(request: Command<'unwatch'>): void {
    this.#watchers.unwatch(request)
  }

  onRoom(): void {
    for (const consumer of this.#consumers.values()) consumer.onRoom()
  }

  /** Resolves when the leaders know that the client has gone. */
  async closeAll(): Promise<void> {
    this.#watchers.close()
    await Promise.all([...this.#producers.values(), ...this.#consumers.values()].map((handle) => handle.close()))
  }

  async #open<H extends Producer | Consumer>(
    all: Map<Long, H>,
    id: Long,
    create: (onClosed: () => void) => H,
  ): Promise<void> {
    // A client that has waited too long for the response sends the request again, and forgets the first one.
    const closing = all.get(id)?.close()
    if (this.count >= limits.pulsarHandlesMax)
      fail('NotAllowedError', `a connection can have ${limits.pulsarHandlesMax} producers and consumers`)
    const handle = create(() => void (all.get(id) === handle && all.delete(id)))
    all.set(id, handle)
    try {
      if (closing !== undefined) await closing
      await handle.open()
    } catch (error) {
      handle.close().catch(reporting(this.#session, 'close a producer or consumer'))
      throw error
    }
  }

  #consumerOf(id: Long): Consumer {
    const consumer = this.#consumers.get(id)
    if (consumer === undefined) throw noConsumer()
    return consumer
  }
}

function noConsumer(): PulsarError {
  return new PulsarError('ConsumerNotFound', 'the consumer is not connected')
}
