/**
 * Proxies for objects that live in a simulated process. Each call runs inside that process, and rejects if the process
 * dies before the call completes.
 */
import { awaitedElsewhere } from '../../node/base/tasks.ts'
import type {
  Exchange,
  Group,
  JobHandle,
  Log,
  LogGroup,
  Producer,
  Queue,
  Responder,
  Subjects,
  Subscription,
  Table,
  Worker,
} from '../../node/index.ts'

export type CallInside = <R>(act: () => Promise<R>) => Promise<R>

export function iterableProxy<T>(ask: CallInside, inside: AsyncIterable<T>): AsyncIterable<T> {
  return {
    [Symbol.asyncIterator]: () => {
      const iterator = inside[Symbol.asyncIterator]()
      return {
        next: () => ask(() => iterator.next()),
        return: async (value) =>
          iterator.return === undefined ? { done: true, value } : ask(async () => iterator.return?.(value) as never),
      }
    },
  }
}

export function subscriptionProxy<T>(ask: CallInside, inside: Subscription<T>): Subscription<T> {
  const ready = ask(() => inside.ready)
  ready.catch(awaitedElsewhere)
  const close = () => ask(() => inside.close())
  return {
    ready,
    batches: () => iterableProxy(ask, inside.batches()),
    close,
    ...iterableProxy(ask, inside),
    [Symbol.asyncDispose]: close,
  }
}

/** Wraps a table. The table's last rows remain readable after the process has ended. */
export function tableProxy<T>(ask: CallInside, inside: Table<T>): Table<T> {
  const close = () => ask(() => inside.close())
  return new Proxy(inside, {
    get: (_, name) => {
      if (name === 'close' || name === Symbol.asyncDispose) return close
      if (name === 'changes') return () => iterableProxy(ask, inside.changes())
      const member = Reflect.get(inside, name)
      return typeof member === 'function' ? member.bind(inside) : member
    },
  })
}

/** The worker starts inside the process, and dies with it. Invalid options throw at once, as on a real peer. */
function workerProxy(ask: CallInside, start: () => Worker): Worker {
  const refusals: unknown[] = []
  const started = ask(async () => {
    try {
      return start()
    } catch (error) {
      refusals.push(error)
      throw error
    }
  })
  started.catch(awaitedElsewhere)
  if (refusals.length > 0) throw refusals[0]
  const ended = started.then((worker) => ask(() => worker.ended))
  const drain: Worker['drain'] = (options) => started.then((worker) => ask(() => worker.drain(options)))
  ended.catch(awaitedElsewhere)
  return { ended, drain, [Symbol.asyncDispose]: () => drain() }
}

export function responderProxy(ask: CallInside, inside: Responder): Responder {
  const ready = ask(() => inside.ready)
  const ended = ask(() => inside.ended)
  ready.catch(awaitedElsewhere)
  ended.catch(awaitedElsewhere)
  const close = () => ask(() => inside.close())
  return { ready, ended, close, [Symbol.asyncDispose]: close }
}

export function jobProxy(ask: CallInside, inside: JobHandle): JobHandle {
  return {
    id: inside.id,
    status: () => ask(() => inside.status()),
    result: (options) => ask(() => inside.result(options)),
    children: () => ask(() => inside.children()),
    cancel: () => ask(() => inside.cancel()),
    retry: () => ask(() => inside.retry()),
  }
}

export function groupProxy<T>(ask: CallInside, inside: Group<T>): Group<T> {
  return {
    topic: inside.topic,
    name: inside.name,
    consume: (options) => iterableProxy(ask, inside.consume(options)),
    work: (handler, options) => workerProxy(ask, () => inside.work(handler, options)),
    status: () => ask(() => inside.status()),
    seek: (to) => ask(() => inside.seek(to)),
    deadLetters: (options) => ask(() => inside.deadLetters(options)),
    redrive: (options) => ask(() => inside.redrive(options)),
    delete: () => ask(() => inside.delete()),
    events: () => iterableProxy(ask, inside.events()),
    drain: () => ask(() => inside.drain()),
  }
}

/** `use` runs a call inside the process, with that process's handle of the exchange. */
export function exchangeProxy<T>(
  name: Exchange<T>['name'],
  use: <R>(act: (inside: Exchange<T>) => Promise<R>) => Promise<R>,
): Exchange<T> {
  return {
    name,
    publish: (value, options) => use((inside) => inside.publish(value, options)),
    bind: (exchange, options) => use((inside) => inside.bind(exchange, options)),
    unbind: (exchange, options) => use((inside) => inside.unbind(exchange, options)),
    configure: (change) => use((inside) => inside.configure(change)),
    delete: () => use((inside) => inside.delete()),
  }
}

/** `within` runs a synchronous call inside the process. */
export function subjectsProxy<T>(ask: CallInside, within: <R>(act: () => R) => R, inside: Subjects<T>): Subjects<T> {
  return {
    publish: (...given) => ask(() => inside.publish(...given)),
    subscribe: (...given) => {
      const subscription = within(() => inside.subscribe(...given))
      const ready = ask(() => subscription.ready)
      ready.catch(awaitedElsewhere)
      const close = () => ask(() => subscription.close())
      return { ready, close, ...iterableProxy(ask, subscription), [Symbol.asyncDispose]: close }
    },
    retained: (...given) => ask(() => inside.retained(...given)),
    clearRetained: (subject) => ask(() => inside.clearRetained(subject)),
    subscribers: () => ask(() => inside.subscribers()),
    deleteSubscriber: (name) => ask(() => inside.deleteSubscriber(name)),
    bind: (...given) => ask(() => inside.bind(...given)),
    unbind: (...given) => ask(() => inside.unbind(...given)),
    bindings: () => ask(() => inside.bindings()),
    bindLog: (...given) => ask(() => inside.bindLog(...given)),
    unbindLog: (...given) => ask(() => inside.unbindLog(...given)),
    logBindings: () => ask(() => inside.logBindings()),
  }
}

export function logProxy<T>(ask: CallInside, inside: Log<T>): Omit<Log<T>, 'group'> {
  return {
    // Keep the log's own fields, by which a transaction recognises the log.
    ...inside,
    create: () => ask(() => inside.create()),
    append: (value, options) => ask(() => inside.append(value, options)),
    appendMany: (values, options) => ask(() => inside.appendMany(values, options)),
    read: (options) => iterableProxy(ask, inside.read(options)),
    readRaw: (options) => iterableProxy(ask, inside.readRaw(options)),
    latest: (key, options) => ask(() => inside.latest(key, options)),
    grow: (partitions) => ask(() => inside.grow(partitions)),
    terminate: () => ask(() => inside.terminate()),
    trim: (place) => ask(() => inside.trim(place)),
    bind: (options) => ask(() => inside.bind(options)),
    unbind: (target) => ask(() => inside.unbind(target)),
    recover: (options) => ask(() => inside.recover(options)),
    configure: (change) => ask(() => inside.configure(change)),
    settings: () => ask(() => inside.settings()),
    status: () => ask(() => inside.status()),
    delete: () => ask(() => inside.delete()),
  }
}

/** The transaction's function runs inside the process, like a program. */
export function producerProxy(ask: CallInside, inside: Producer): Producer {
  return { id: inside.id, transaction: (run) => ask(() => inside.transaction(run)) }
}

export function logGroupProxy<T>(ask: CallInside, inside: LogGroup<T>): LogGroup<T> {
  return {
    log: inside.log,
    name: inside.name,
    consume: (options) => iterableProxy(ask, inside.consume(options)),
    work: (handler, options) => workerProxy(ask, () => inside.work(handler, options)),
    status: () => ask(() => inside.status()),
    seek: (to, options) => ask(() => inside.seek(to, options)),
    deadLetters: (options) => ask(() => inside.deadLetters(options)),
    redrive: (options) => ask(() => inside.redrive(options)),
    events: () => iterableProxy(ask, inside.events()),
    delete: () => ask(() => inside.delete()),
    drain: () => ask(() => inside.drain()),
  }
}

export function queueProxy<T>(ask: CallInside, inside: Queue<T>): Queue<T> {
  return {
    name: inside.name,
    send: (value, options) => ask(() => inside.send(value, options)),
    receive: (options) => ask(() => inside.receive(options)),
    byReceipt: (receipt) => inside.byReceipt(receipt),
    consume: (options) => iterableProxy(ask, inside.consume(options)),
    work: (handler, options) => workerProxy(ask, () => inside.work(handler, options)),
    job: (id) => jobProxy(ask, inside.job(id)),
    browse: (options) => ask(() => inside.browse(options)),
    purge: (options) => ask(() => inside.purge(options)),
    redrive: (options) => ask(() => inside.redrive(options)),
    push: (url, options) => ask(() => inside.push(url, options)),
    pushStatus: () => ask(() => inside.pushStatus()),
    stopPush: () => ask(() => inside.stopPush()),
    stats: () => ask(() => inside.stats()),
    configure: (change) => ask(() => inside.configure(change)),
    bind: (exchange, options) => ask(() => inside.bind(exchange, options)),
    unbind: (exchange, options) => ask(() => inside.unbind(exchange, options)),
    delete: () => ask(() => inside.delete()),
    events: () => iterableProxy(ask, inside.events()),
    drain: () => ask(() => inside.drain()),
  }
}
