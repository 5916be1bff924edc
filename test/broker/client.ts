/** A client of a simulated peer that uses the contract as a gateway does. */

import { deathsOf } from '../../node/base/message/deaths.ts'
import { anybody } from '../../node/broker/permissions.ts'
import { on } from '../cluster/claim/mesh.ts'

export const textOf = ({ value }) => Buffer.from(value).toString()
export const historyOf = ({ headers }) =>
  deathsOf(headers).map(({ queue, reason, count }) => `${queue} ${reason} ${count}`)

export function clientOf(host, { user = anybody, namespace = '/' } = {}) {
  const scope = host.peer.broker.enter(user, namespace)
  const call = (act) => on(host, act)
  const withQueue = (name, act) =>
    call(async () => {
      const queue = await scope.queues.find(name)
      if (queue === undefined) throw new Error(`no queue ${name}`)
      return act(queue)
    })
  const flags = { isDurable: true, isInternal: false, isAutoDelete: false }
  return {
    scope,
    call,
    withQueue,
    declare: (name, kind, rules = {}) => {
      const all = { maxReceives: 0, keepPlace: true, deadLetter: 'drop', ...rules }
      return call(() => scope.queues.declare(name, { kind, rules: all, protocol: 'test', settings: {} }))
    },
    exchange: (name, type, more = {}) => call(() => scope.exchanges.declare(name, { type }, { ...flags, ...more })),
    bind: (name, exchange, route = '') => withQueue(name, (queue) => queue.bind('bind', exchange, { route })),
    exists: (name) => call(async () => (await scope.queues.find(name)) !== undefined),
    counts: (name) => withQueue(name, (queue) => queue.counts()),

    /** Resolves with `stored`, `refused` or `unroutable` for each text. */
    send: (route, texts, more = {}) =>
      call(async () => {
        const results = []
        const outcomes = {
          isConfirmed: true,
          onRouted: (queues) => results.push(queues === 0 ? 'unroutable' : 'stored') - 1,
          onStored() {},
          onFailed: (tag) => {
            results[tag] = 'refused'
          },
        }
        const producer = scope.producer({ outcomes, hold() {} })
        const envelope = { exchange: undefined, routes: [route], headers: {}, expiresMs: undefined, rank: 0, ...more }
        for (const text of texts) await producer.send(envelope, Buffer.from(text))
        await producer.stored()
        return results
      }),

    /** Takes and acknowledges all messages that wait. */
    takeAll: (name) =>
      withQueue(name, async (queue) => {
        const taken = []
        for (let next = await queue.take(); next !== undefined; next = await queue.take()) {
          taken.push(next)
          await next.ack()
        }
        return taken
      }),

    /** With `isAcking`, acknowledges each message at once. Otherwise the messages use up the credit. */
    consume: (name, { credit = 100, isExclusive = false, isAcking = true, priority = 0 } = {}) =>
      withQueue(name, async (queue) => {
        const state = { got: [], isCancelled: false, credit, texts: () => state.got.map(textOf) }
        const consumer = await queue.consume(
          { credit, isExclusive, priority },
          {
            hasRoom: () => isAcking || state.got.length < state.credit,
            onDelivery(delivery) {
              state.got.push(delivery)
              if (isAcking) delivery.ack()?.catch(() => undefined)
            },
            onCancelled() {
              state.isCancelled = true
            },
          },
        )
        const grant = (value) => {
          state.credit = value
          return call(() => consumer.grant(value))
        }
        return Object.assign(state, { close: () => call(() => consumer.close()), grant })
      }),
  }
}

/** The reason for which the broker refuses a call. */
export const refusalOf = (call) =>
  call.then(
    () => 'accepted',
    (error) => error.refusal ?? error.message,
  )

export const numbers = (count) => Array.from({ length: count }, (_, n) => String(n))
