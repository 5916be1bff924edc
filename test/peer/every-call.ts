/** Calls every method of the public interfaces, as `node/base/types/` declares them. */
import { readdirSync, readFileSync } from 'node:fs'
import { join } from 'node:path'

const folder = join(import.meta.dirname, '../../node/base/types')
const types = readdirSync(folder)
  .map((file) => readFileSync(join(folder, file), 'utf8'))
  .join('')

/** Methods that an interface inherits. */
const inherited = {
  Exchange: ['bind', 'unbind'],
  QueueRecord: ['ack', 'nack', 'reject', 'extend'],
  LogGroupRecord: ['ack', 'nack', 'reject', 'extend'],
}

function methodsOf(name) {
  const [body] = new RegExp(`^export interface ${name}\\b[^]*?^}`, 'm').exec(types)
  const declared = [...body.matchAll(/^ {2}(\w+)(?:<.*?>)?\(/gm)].map(([, method]) => method)
  return [...new Set([...declared, ...(inherited[name] ?? [])])]
}

const handler = (value) => value
const argumentsOf = {
  'Peer.topic': ['other'],
  'Peer.queue': ['other-jobs'],
  'Peer.exchange': ['other', { type: 'fanout' }],
  'Peer.log': ['other'],
  'Peer.request': ['service', 1, { timeoutMs: 2_000 }],
  'Peer.namespace': ['other'],
  'Peer.removePeer': ['nobody'],
  'Peer.why': [`${'0'.repeat(32)}/0`],
  'Topic.publish': [1],
  'Topic.publishMany': [[{ value: 1 }]],
  'Topic.group': ['other'],
  'Topic.respond': [handler],
  'Topic.configure': [{ keep: 2 }],
  'Topic.deleteSubscription': ['other'],
  'Group.seek': ['earliest'],
  'Queue.send': [1],
  'Queue.receive': [{ waitMs: 1_000 }],
  'Queue.byReceipt': ['none'],
  'Queue.bind': ['events'],
  'Queue.unbind': ['events'],
  'Exchange.publish': [1],
  'Exchange.bind': ['events'],
  'Exchange.unbind': ['events'],
  'Log.append': [1],
  'Log.appendMany': [[{ value: 1 }, { value: 2 }]],
  'Log.latest': ['key', { linearizable: true }],
  'Log.group': ['other'],
  'LogGroup.seek': ['earliest'],
  extend: [1_000],
}

/** Opens one object of each public interface. Their names begin with `prefix`. */
export async function openAll(peer, prefix) {
  const next = async (iterable) => (await iterable[Symbol.asyncIterator]().next()).value
  const [Topic, Queue, Log] = [peer.topic(`${prefix}-news`), peer.queue(`${prefix}-jobs`), peer.log(`${prefix}-log`)]
  await peer.exchange('events', { type: 'fanout' })
  await Log.create()
  await Promise.all([Topic.publish(1, { key: 'key' }), Queue.send(1), Log.append(1, { key: 'key' })])
  const [Group, LogGroup] = [Topic, Log].map((each) => each.group('workers', { from: 'earliest' }))
  const Subscription = Topic.subscribe({ from: 'earliest', name: 'reader' })
  const [Message, GroupRecord, QueueRecord, LogGroupRecord] = await Promise.all(
    [Subscription, Group.consume(), Queue.consume(), LogGroup.consume()].map(next),
  )
  const Responder = peer.topic(`${prefix}-service`).respond(handler)
  const [Exchange, Table] = await Promise.all([peer.exchange(`${prefix}-routes`, { type: 'fanout' }), Topic.table()])
  const records = { Message, GroupRecord, QueueRecord, LogGroupRecord }
  return { ...records, Subscription, Table, Responder, Group, LogGroup, Topic, Queue, Exchange, Log, Peer: peer }
}

/**
 * Calls each method for which `isWanted` holds. Returns the calls that have not settled, as a set that empties by
 * itself. An iteration, or the end of a responder, is named with `…`.
 */
export function callAll(objects, isWanted) {
  const open = new Set()
  const watch = (name, promise) => {
    open.add(name)
    const settle = (error) => {
      if (error instanceof Error && error.name !== 'GrapevineError') open.add(`${name} threw ${error.stack}`)
      open.delete(name)
    }
    promise.then(() => settle(undefined), settle)
  }
  const follow = async (name, result) => {
    if (typeof result?.[Symbol.asyncIterator] === 'function') watch(`${name}…`, drain(result))
    if (result?.ended instanceof Promise) watch(`${name}.ended…`, result.ended)
    await result?.ready
  }
  for (const [kind, object] of Object.entries(objects))
    for (const method of methodsOf(kind).filter((each) => isWanted(`${kind}.${each}`))) {
      const name = `${kind}.${method}`
      const call = async () => follow(name, await object[method](...(argumentsOf[name] ?? argumentsOf[method] ?? [])))
      watch(name, call())
    }
  return open
}

async function drain(iterable) {
  for await (const _ of iterable);
}
