/** A peer that serves AMQP on a free port of loopback, and the unmodified `amqplib`. */
import { type Channel, type ChannelModel, type ConfirmChannel, type ConsumeMessage, connect } from 'amqplib'
import * as assert from 'uvu/assert'
import { type AmqpServer, serveAmqp } from '../../../node/amqp.ts'
import type { Peer } from '../../../node/index.ts'
import { peerOf } from '../../helper/mesh.ts'
import type { TestTools } from '../../helper/suite.ts'

type Use = TestTools['use']

export interface Endpoint {
  peer: Peer
  server: AmqpServer
}

export async function endpointOf(use: Use, peer?: Peer): Promise<Endpoint> {
  const served = peer ?? (await peerOf(use))
  return { peer: served, server: use(await serveAmqp({ peer: served, listen: '127.0.0.1:0' })) }
}

/** `path`: of the URL, for a vhost or options. */
export async function connectTo(use: Use, { server }: Pick<Endpoint, 'server'>, path = ''): Promise<ChannelModel> {
  const connection = await connect(`${server.endpoint}${path}`)
  // Tests look at what calls reject with.
  connection.on('error', () => undefined)
  use(() => connection.close().catch(() => undefined))
  return connection
}

export async function channelTo(use: Use, endpoint: Endpoint, path = ''): Promise<ConfirmChannel> {
  const channel = await (await connectTo(use, endpoint, path)).createConfirmChannel()
  channel.on('error', () => undefined)
  return channel
}

/** Resolves with the next messages of a queue, which stay unacknowledged. */
export async function received(channel: Channel, queue: string, count: number): Promise<ConsumeMessage[]> {
  const messages: ConsumeMessage[] = []
  const { promise, resolve } = Promise.withResolvers<void>()
  const { consumerTag } = await channel.consume(queue, (message) => {
    if (message !== null) messages.push(message)
    if (messages.length === count) resolve()
  })
  await promise
  await channel.cancel(consumerTag)
  return messages
}

export const textsOf = (messages: ConsumeMessage[]): string[] => messages.map(({ content }) => content.toString())

/** What a call is refused with, which closes its channel. */
export async function refusalOf(call: PromiseLike<unknown>): Promise<string> {
  const outcome = await call.then(
    () => 'accepted',
    (error: Error) => error.message,
  )
  assert.is.not(outcome, 'accepted')
  return outcome
}

/** A named queue without `durable` stays in memory only if its arguments bound it. */
export const inMemory = { maxLength: 1_000_000 }
