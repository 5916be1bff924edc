/**
 * One process of a peer, as its applications see it. The applications run outside that process, but must behave as if
 * they died with it. After the process ends, their pending calls never settle, so their remaining code never runs.
 */
import { AsyncLocalStorage } from 'node:async_hooks'
import { setTimeout as wait } from 'node:timers/promises'
import type { CodecName, Peer, Queue, QueueOptions, Topic, TopicOptions } from '../../../node/index.ts'
import { groupProxy, queueProxy, subscriptionProxy, tableProxy } from '../../story/proxy.ts'
import type { StagePeer } from '../../workload/stage.ts'

/** Errors are delayed by this time, because a client may see its connection break before the process is known dead. */
const graceMs = 500

const current = new AsyncLocalStorage<Life>()

export class Life implements StagePeer {
  readonly name: string
  readonly peer: StagePeer['peer']
  over = false

  constructor(name: string, client: Peer) {
    this.name = name
    // Topic handles are cached, because each handle has its own connection.
    const topics = new Map<string, Topic<unknown>>()
    this.peer = {
      id: client.id,
      topic: <T>(topic: string, options?: TopicOptions<CodecName>): Topic<T> => {
        const key = `${topic} ${options?.codec}`
        const known = topics.get(key) ?? this.#held(client.topic(topic, options))
        topics.set(key, known)
        return known as Topic<T>
      },
      queue: <T>(queue: string, options?: QueueOptions<CodecName>) =>
        queueProxy((act) => this.#ask(act), client.queue(queue, options) as Queue<T>),
      request: (topic, value, options) => this.#ask(() => client.request(topic, value, options)),
    }
  }

  clock(): number {
    return Date.now()
  }

  within<T>(act: () => T): T {
    return current.run(this, act)
  }

  #held(inside: Topic<unknown>): Topic<unknown> {
    const ask = <R>(act: () => Promise<R>) => this.#ask(act)
    return {
      name: inside.name,
      publish: (value, settings) => ask(() => inside.publish(value, settings)),
      publishMany: (values, settings) => ask(() => inside.publishMany(values, settings)),
      subscribe: (settings) => subscriptionProxy(ask, inside.subscribe(settings)),
      table: async () => tableProxy(ask, await ask(() => inside.table())),
      group: (name, settings) => groupProxy(ask, inside.group(name, settings)),
      respond: (handler, settings) => inside.respond(handler, settings),
      configure: (change) => ask(() => inside.configure(change)),
      settings: () => ask(() => inside.settings()),
      delete: () => ask(() => inside.delete()),
      deleteSubscription: (name) => ask(() => inside.deleteSubscription(name)),
    }
  }

  #ask<R>(act: () => Promise<R>): Promise<R> {
    return new Promise((resolve, reject) => {
      act().then(
        (value) => {
          if (!this.over) resolve(value)
        },
        async (error) => {
          await wait(graceMs)
          if (!this.over) reject(error)
        },
      )
    })
  }
}

/** Waits for `ms`. Never resolves if the process of the calling application's peer ends first. */
export function sleep(ms: number): Promise<void> {
  const life = current.getStore()
  return new Promise((resolve) => {
    setTimeout(() => {
      if (!life?.over) resolve()
    }, ms)
  })
}
