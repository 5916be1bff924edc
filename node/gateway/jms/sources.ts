/** The sources of a subscription, other than a single queue: topics, browsers, and the queues that match a wildcard. */

import { sleep } from '../../base/async.ts'
import { limits } from '../../base/limits.ts'
import { expirationIn } from '../../base/message/jms.ts'
import type { Selector } from '../../base/message/selector/selector.ts'
import type { Headers } from '../../base/types.ts'
import type { BrokerQueue } from '../../broker/queue.ts'
import type { Scope } from '../../broker/scope.ts'
import type { SubjectFilter, SubjectSink } from '../../broker/subjects.ts'
import { type Destination, destinationOf } from './destination.ts'
import { jmsErrors } from './errors.ts'
import { topicOf } from './names.ts'
import type { Source, Subscription } from './subscription.ts'

/** A subject cannot tell how many messages are waiting, so `drained` gives them this long to arrive. */
const arrivalMs = 20

export async function topicSource(
  scope: Scope,
  subscription: Subscription,
  filters: SubjectFilter[],
  retained: boolean,
): Promise<Source> {
  const sink: SubjectSink = {
    hasRoom: () => subscription.hasRoom(),
    onMessage: (message) => {
      if (!hasExpired(message.headers, scope.clock.now())) subscription.deliver(message, topicOf(message.name))
    },
    onMissed: () => subscription.end('gone'),
  }
  const subscriber = await scope.subjects.subscribe(filters, sink, { retained })
  return {
    resume: () => subscriber.resume(),
    drained: () => sleep(scope.clock, arrivalMs),
    close: async () => subscriber.close(),
  }
}

export function browserSource(subscription: Subscription, queues: BrokerQueue[], selector?: Selector): Source {
  let wake: (() => void) | undefined
  let onWaiting: (() => void) | undefined
  let isBusy = true
  const setIdle = () => {
    isBusy = false
    onWaiting?.()
  }
  const browse = async (queue: BrokerQueue, destination: Destination) => {
    for await (const message of queue.browse(selector)) {
      while (!subscription.isClosed && !subscription.hasRoom()) {
        setIdle()
        await new Promise<void>((resolve) => (wake = resolve))
      }
      if (subscription.isClosed) return
      if (!hasExpired(message.headers, subscription.clock.now())) subscription.deliver(message, destination)
    }
  }
  const browseAll = async () => {
    for (const queue of queues) if (!subscription.isClosed) await browse(queue, destinationOf(queue.name))
  }
  browseAll()
    .then(
      () => subscription.end('browsed'),
      (error) => {
        subscription.clock.tasks.report('browse a queue', error, jmsErrors)
        subscription.end('gone')
      },
    )
    .finally(setIdle)
  const resume = () => {
    isBusy ||= wake !== undefined
    wake?.()
    wake = undefined
  }
  const drained = async () => {
    await sleep(subscription.clock, 0)
    const earlier = onWaiting
    if (!isBusy) return
    await new Promise<void>((resolve) => {
      onWaiting = () => {
        onWaiting = undefined
        earlier?.()
        resolve()
      }
    })
  }
  return { resume, drained, close: async () => resume() }
}

/** Calls `look` whenever queues may have been created. `look` adds their sources to the subscription itself. */
export function wildcardSource({ clock, queues }: Scope, look: () => Promise<void>): Source {
  let seen: number | undefined
  let isLooking = false
  const timer = clock.every(limits.jmsLookMs, () => {
    if (isLooking || seen === queues.changes) return
    const { changes } = queues
    isLooking = true
    look()
      .then(() => (seen = changes))
      .catch(clock.tasks.reporting('look for matching queues', jmsErrors))
      .finally(() => (isLooking = false))
  })
  return { resume() {}, drained: async () => {}, close: async () => timer.cancel() }
}

function hasExpired(headers: Headers, now: number): boolean {
  const expiration = expirationIn(headers)
  return expiration > 0 && expiration <= now
}
