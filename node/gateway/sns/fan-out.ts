/** Sends the messages of one request to the queues of their subscriptions, through the write path of SQS. */
import { limits } from '../../base/limits.ts'
import { nameOf } from '../../base/wire/namespace.ts'
import { isNoQueue } from '../sqs/error.ts'
import { send } from '../sqs/send.ts'
import type { Call } from './call.ts'
import { SnsError, snsErrorOf } from './error.ts'
import { sendToPush } from './http-queue.ts'
import type { Notification } from './notification.ts'
import { isHttp, type Subscription } from './subscription.ts'
import { tokenOf } from './token.ts'
import type { Topic } from './topic.ts'

type Publishing = Call & { topic: Topic }

/** How long publishes fail if a new subscription's queue is unknown. The queue then counts as deleted. Guess. */
const queueAwaitedMs = 600_000
const unknownQueue = { code: 'InternalError', message: 'This peer does not know the queue yet. Try again.' } as const

/**
 * Resolves when every matching queue has confirmed or failed, with an error for each message that a queue did not
 * confirm. One queue's failure does not keep a message from the other queues.
 */
export async function fanOut(
  call: Publishing,
  subscriptions: readonly Subscription[],
  notifications: readonly Notification[],
): Promise<Map<Notification, SnsError>> {
  const failures = new Map<Notification, SnsError>()
  const pending = subscriptions.values()
  const work = async () => {
    for (const subscription of pending) {
      const fail = (notification: Notification, error: unknown) => {
        // As at Amazon, the subscription of a missing queue stays, and its messages are dropped.
        if (isNoQueue(error) && isQueueGone(call, subscription)) return
        const { code, message } = isNoQueue(error) ? unknownQueue : snsErrorOf(error)
        const sentence = `Queue ${nameOf(subscription.queue)} did not confirm the message, but other queues may have it: ${message}`
        failures.set(notification, new SnsError(code, sentence, error))
      }
      await deliver(call, subscription, notifications, fail)
    }
  }
  await Promise.all(Array.from({ length: Math.min(limits.snsFanOutMax, subscriptions.length) }, work))
  return failures
}

/** The registry forgets old deletions, so only the unknown queue of a new subscription can still be on its way. */
function isQueueGone({ broker }: Call, { queue, bindings, label }: Subscription): boolean {
  if (label.isEarly) return true
  const newSince = broker.clock.now() - queueAwaitedMs
  return broker.queueRegistry.deletedAt(queue) > 0 || bindings.every(({ time }) => time < newSince)
}

async function deliver(
  call: Publishing,
  subscription: Subscription,
  notifications: readonly Notification[],
  fail: (notification: Notification, error: unknown) => void,
): Promise<void> {
  let wanted = notifications
  try {
    wanted = notifications.filter((each) => each.isFor(subscription))
    if (wanted.length === 0) return
    const queue = await call.queues.get(subscription.queue)
    await call.queues.admit(
      queue,
      wanted.reduce((sum, { bytes }) => sum + bytes, 0),
    )
    const sign = wanted[0]?.isSignedFor(subscription) ? await call.signer.open() : undefined
    // All sends begin in one turn, which keeps the order of a batch.
    const sendOne = async (each: Notification) =>
      isHttp(subscription)
        ? sendToPush(call, queue, each.httpMessageFor(subscription, sign, unsubscribeTokenOf(call, subscription)))
        : send(call, queue, each.outgoingFor(subscription, sign))
    await Promise.all(wanted.map((each) => sendOne(each).catch((error) => fail(each, error))))
  } catch (error) {
    for (const each of wanted) fail(each, error)
  }
}

/** Where requests need a login, an `UnsubscribeURL` needs the subscription's token. */
function unsubscribeTokenOf({ broker, user, topic }: Publishing, { queue }: Subscription): string | undefined {
  const secret = user.name === '' ? undefined : broker.pushes.settingsOf(queue)?.secret
  return secret && tokenOf(topic, secret, 'unsubscribe')
}
