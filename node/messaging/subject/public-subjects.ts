/**
 * The `Subjects` object that applications use. It validates arguments and encodes values, and leaves the work to a
 * backend: the broker of an embedded peer, or the local API of a peer in another process.
 */
import { GrapevineError } from '../../base/errors.ts'
import { limits } from '../../base/limits.ts'
import { checkWhere } from '../../base/message/where.ts'
import type {
  CodecName,
  SubjectBinding,
  SubjectLogBinding,
  SubjectPublishOptions,
  SubjectSubscribeOptions,
  SubjectSubscriber,
  SubjectSubscription,
  Subjects,
  SubjectsOptions,
  SubjectValue,
} from '../../base/types.ts'
import { checkNames, checkNamespace, checkSignal, checkTexts, invalidArgument } from '../../base/validate.ts'
import { shown } from '../../base/wire/given.ts'
import { defaultNamespace, nameOf, storedNameOf } from '../../base/wire/namespace.ts'
import { isSubjectFilter, isSubjectName } from '../../base/wire/subject.ts'
import { parseTopic } from '../../base/wire/topic.ts'
import { type Codec, codecOf } from '../topic/codec.ts'
import { decodedOf, type OpenSubscription, PublicSubscription, type SubscriptionEvents } from './public-subscription.ts'

export type SubscribeRequest = Omit<SubjectSubscribeOptions, 'signal'> & { filter: string }

/** Works with bytes, in one namespace. Its arguments are valid. */
export interface SubjectBackend
  extends Pick<Subjects<Uint8Array>, 'publish' | 'subscribers' | 'deleteSubscriber' | 'bindings' | 'logBindings'> {
  open(request: SubscribeRequest, events: SubscriptionEvents): OpenSubscription
  retained(filter: string, max: number): Promise<SubjectValue<Uint8Array>[]>
  change(change: 'bind' | 'unbind', binding: SubjectBinding): Promise<void>
  changeLog(change: 'bind' | 'unbind', binding: SubjectLogBinding): Promise<void>
}

const retainedByDefault = 1_000

export class PublicSubjects<T> implements Subjects<T> {
  readonly #backend: SubjectBackend
  readonly #codec: Codec
  readonly #namespace: string

  constructor(options: SubjectsOptions<CodecName>, backendOf: (namespace: string) => SubjectBackend) {
    checkNames('subjects', options)
    const { codec, namespace = defaultNamespace } = options
    checkNamespace(namespace)
    this.#codec = codecOf(codec)
    this.#namespace = namespace
    this.#backend = backendOf(namespace)
  }

  async publish(subject: string, value: T, options: SubjectPublishOptions = {}): Promise<void> {
    checkSubject(subject)
    checkNames('publishSubject', options)
    const { headers, retain, expiresMs } = options
    checkTexts({ headers })
    checkFlag('retain', retain)
    if (expiresMs !== undefined && !(Number.isSafeInteger(expiresMs) && expiresMs > 0))
      throw invalidArgument('expiresMs', expiresMs, 'a whole number of ms above 0')
    const bytes = this.#codec.encode(value)
    const limitBytes = limits.recordBytesMax
    if (bytes.length > limitBytes) {
      const sentence = `the value has ${bytes.length} bytes: at most ${limitBytes} are allowed`
      throw new GrapevineError('RecordTooLarge', sentence, { bytes: bytes.length, limitBytes })
    }
    // Copy the arguments, because the application may reuse them as soon as this method returns.
    const copy = bytes === value ? new Uint8Array(bytes) : bytes
    await this.#backend.publish(subject, copy, { headers: { ...headers }, retain, expiresMs })
  }

  subscribe(filter: string, options: SubjectSubscribeOptions = {}): SubjectSubscription<T> {
    checkFilter(filter)
    checkNames('subscribeSubjects', options)
    const { name, where, retained, signal } = options
    if (name !== undefined && !(typeof name === 'string' && /^[A-Za-z0-9._-]{1,249}$/.test(name)))
      throw invalidArgument('name', name, '1 to 249 of A-Z a-z 0-9 . _ -')
    checkWhere(where)
    checkFlag('retained', retained)
    checkSignal(signal)
    return new PublicSubscription<T>(
      (events) => this.#backend.open({ filter, name, where, retained }, events),
      this.#codec,
      signal,
    )
  }

  async retained(filter: string, options: { max?: number } = {}): Promise<SubjectValue<T>[]> {
    checkFilter(filter)
    checkNames('browse', options)
    const { max = retainedByDefault } = options
    if (!(Number.isInteger(max) && max > 0 && max <= limits.retainedMax))
      throw invalidArgument('max', max, `a whole number from 1 to ${limits.retainedMax}`)
    return (await this.#backend.retained(filter, max)).map((each) => decodedOf<T>(each, this.#codec))
  }

  async clearRetained(subject: string): Promise<void> {
    checkSubject(subject)
    await this.#backend.publish(subject, new Uint8Array(0), { retain: true })
  }

  subscribers(): Promise<SubjectSubscriber[]> {
    return this.#backend.subscribers()
  }

  async deleteSubscriber(name: string): Promise<boolean> {
    if (typeof name !== 'string') throw invalidArgument('name', name, 'the name of a durable subscriber')
    return this.#backend.deleteSubscriber(name)
  }

  bind(queue: string, filter: string, options: { where?: string } = {}): Promise<void> {
    return this.#change('bind', queue, filter, options)
  }

  unbind(queue: string, filter: string, options: { where?: string } = {}): Promise<void> {
    return this.#change('unbind', queue, filter, options)
  }

  bindings(): Promise<SubjectBinding[]> {
    return this.#backend.bindings()
  }

  bindLog(log: string, filter: string, options: { where?: string } = {}): Promise<void> {
    return this.#changeLog('bind', log, filter, options)
  }

  unbindLog(log: string, filter: string, options: { where?: string } = {}): Promise<void> {
    return this.#changeLog('unbind', log, filter, options)
  }

  logBindings(): Promise<SubjectLogBinding[]> {
    return this.#backend.logBindings()
  }

  async #changeLog(change: 'bind' | 'unbind', log: string, filter: string, options: { where?: string }): Promise<void> {
    if (typeof log !== 'string' || nameOf(storedNameOf(this.#namespace, parseTopic(log)) ?? '') !== log)
      throw invalidArgument('log', log, 'the name of a log')
    checkFilter(filter)
    checkNames('bindSubjects', options)
    await this.#backend.changeLog(change, { log, filter, where: checkWhere(options.where)?.text })
  }

  async #change(change: 'bind' | 'unbind', queue: string, filter: string, options: { where?: string }): Promise<void> {
    if (typeof queue !== 'string' || storedNameOf(this.#namespace, queue) === undefined)
      throw invalidArgument('queue', queue, 'the name of a queue')
    checkFilter(filter)
    checkNames('bindSubjects', options)
    await this.#backend.change(change, { queue, filter, where: checkWhere(options.where)?.text })
  }
}

function checkSubject(subject: string): void {
  if (isSubjectName(subject)) return
  const sentence = `subject ${shown(subject)} is not allowed: give up to ${limits.subjectBytesMax} bytes of text without wildcards, such as home/kitchen`
  throw new GrapevineError('InvalidTopic', sentence, { topic: String(subject) })
}

function checkFilter(filter: string): void {
  if (isSubjectFilter(filter)) return
  const sentence = `filter ${shown(filter)} is not allowed: give up to ${limits.subjectBytesMax} bytes of text in which # can only be the last level, such as home/+/lights/#`
  throw new GrapevineError('InvalidTopic', sentence, { topic: String(filter) })
}

function checkFlag(option: string, given: unknown): void {
  if (given !== undefined && typeof given !== 'boolean') throw invalidArgument(option, given, 'true or false')
}
