/** Who has sent a request to the HTTP API, and what that caller may do. It always reflects the current permissions. */
import { GrapevineError, isError } from '../../base/errors.ts'
import { limits } from '../../base/limits.ts'
import { withoutProvenance } from '../../base/message/headers.ts'
import type { TopicName } from '../../base/types.ts'
import { nameOf, namespaceOf, storedNameOf } from '../../base/wire/namespace.ts'
import { hasWildcard, isTopicName } from '../../base/wire/topic.ts'
import type { Account } from '../../broker/accounts.ts'
import { BrokerError } from '../../broker/errors.ts'
import { Guard } from '../../broker/guard.ts'
import { anybody } from '../../broker/permissions.ts'
import type { TokenUser } from '../../broker/token-user.ts'
import { mayRouteSubject } from '../../broker/topic-exchange.ts'
import type { Broker } from '../contract.ts'
import { fieldsOf, type Level, levels, type Need, type Permission, type Permit } from './api/need.ts'

const lacks: Record<Level, string> = {
  nothing: 'a login',
  login: 'a login',
  'read-only': 'the read-only role or an administrator',
  administrator: 'an administrator',
  token: 'the token of the peer',
}

/** The quotas that one request uses. */
interface Charges {
  /** The bytes of the request, until a quota has been charged for them. */
  unpaidBytes: number
  /** The new queues, each with the function that frees its place in the quota. */
  readonly reserved: Map<TopicName, () => void>
  readonly targets: TopicName[]
}

/** Call this when the request has ended. */
export type Finish = (hasSucceeded: boolean) => void

export class Caller implements Permit {
  readonly #user: { account: Account | TokenUser; broker: Broker } | undefined
  /** Set during the first check of a request. A repeated check charges nothing and creates nothing. */
  #charges: Charges | undefined

  /** Without `user`, the caller has the peer's token. */
  constructor(user?: { account: Account | TokenUser; broker: Broker }) {
    this.#user = user
  }

  get account(): Account | TokenUser | undefined {
    return this.#user?.account
  }

  /** Undefined for the holder of the token, who must be able to repair a cluster without a majority. */
  get view(): Broker['view'] | undefined {
    return this.#user?.broker.view
  }

  get level(): Level {
    const { account } = this
    if (account === undefined) return 'token'
    if (account.isRemoved) return 'nothing'
    return account.isAdministrator ? 'administrator' : account.isReadOnly ? 'read-only' : 'login'
  }

  /** The user whose permission keeps a push alive. A token expires, so its user must be an administrator. */
  get pushOwner(): string | undefined {
    if (this.account === undefined || !('tags' in this.account)) return this.account?.name
    this.check('administrator')
    return undefined
  }

  /** Like `check`, for a request that begins. It also applies the quotas, and throws with status 507 or 429. */
  admit(need: Need, input: unknown, bytes = 0): Finish {
    const charges: Charges = { unpaidBytes: bytes, reserved: new Map(), targets: [] }
    const finish: Finish = (hasSucceeded) => {
      if (hasSucceeded) for (const queue of charges.targets) this.#user?.broker.declareQueue(queue)
      for (const release of charges.reserved.values()) release()
    }
    this.#charges = charges
    try {
      this.check(need, input)
      return finish
    } catch (error) {
      finish(false)
      throw error instanceof BrokerError
        ? new GrapevineError('ApiFailed', error.message, { status: 507 }, error)
        : error
    } finally {
      this.#charges = undefined
    }
  }

  /** Removes the headers that the caller may not set from each of the objects that has `headers`, and its children. */
  restrictHeaders(messages: readonly unknown[]): void {
    if (this.has('administrator')) return
    const all = [...messages]
    for (const message of all) {
      const { headers, children } = fieldsOf(message)
      if (Array.isArray(children)) for (const child of children) all.push(child)
      if (typeof headers === 'object' && headers !== null)
        Object.assign(fieldsOf(message), { headers: withoutProvenance(fieldsOf(headers)) })
    }
  }

  /** Throws `ApiFailed` with status 403. `input` is the body or the query of the request. */
  check(need: Need, input?: unknown): void {
    const level = typeof need === 'string' ? need : 'login'
    if (!this.has(level)) throw this.#refusal(`this request needs ${lacks[level]}`)
    if (typeof need !== 'string' && !this.has('administrator')) need(fieldsOf(input), this)
  }

  /** Like `check`, for a part of an answer. */
  meets(need: Need, input: unknown): boolean {
    try {
      this.check(need, input)
      return true
    } catch (error) {
      if (isError(error, 'ApiFailed')) return false
      throw error
    }
  }

  has(level: Level): boolean {
    return levels.indexOf(this.level) >= levels.indexOf(level)
  }

  sees(namespace: string): boolean {
    return this.has('read-only') || this.account?.mayEnter(namespace) === true
  }

  require(permission: Permission, given: unknown): void {
    const stored = this.#text(given)
    const [namespace, name] = [namespaceOf(stored), nameOf(stored)]
    this.requireIn(permission, namespace, name)
    if (permission === 'see') return
    if (hasWildcard(stored)) this.requireReadingAll(namespace)
    // The patterns of permissions say nothing about internal topics, or about names that are stored as a hash.
    else if (storedNameOf(namespace, name) !== stored) throw this.#refusal(`${quoted(stored)} needs an administrator`)
    // The API does not check the subject of each message in the queue of a subscription.
    else if (permission === 'read' && !this.#guardOf(namespace).mayRedirect(name)) this.requireReadingAll(namespace)
  }

  requireIn(permission: Permission, givenNamespace: unknown, givenName: unknown): void {
    const [namespace, name] = [this.#text(givenNamespace), this.#text(givenName)]
    if (!this.sees(namespace)) throw this.#refusal(`it has no permissions in the namespace ${quoted(namespace)}`)
    if (permission !== 'see' && !this.#guardOf(namespace).may(permission, name))
      throw this.#refusal(`it needs the permission ${permission} on ${quoted(name)} in ${quoted(namespace)}`)
  }

  requireReadingAll(given: unknown): void {
    const namespace = this.#text(given)
    if (!this.#guardOf(namespace).mayReadAll)
      throw this.#refusal(`it needs the permission read with the pattern .* in ${quoted(namespace)}`)
  }

  requireRoute(right: 'write' | 'read', exchange: unknown, given: unknown): void {
    if (this.#user === undefined) return
    const [{ account, broker }, stored, route] = [this.#user, this.#text(exchange), this.#text(given ?? '')]
    const type = broker.exchangeTypeOf(stored as TopicName)
    if (type === undefined) this.#requireWithinLimits(right, stored, route)
    else if (
      type === 'topic' &&
      !broker.parameters.mayRoute(right, [account, namespaceOf(stored), nameOf(stored)], route)
    )
      throw this.#refusal(`its topic permissions do not allow the routing key ${quoted(route)}`)
  }

  requireForwarding(exchange: unknown, route?: unknown): void {
    const stored = this.#text(exchange) as TopicName
    this.require('write', stored)
    if ((this.#user?.broker.exchangeTypeOf(stored) ?? 'topic') === 'topic')
      this.#requireWithinLimits('write', stored, typeof route === 'string' ? route : undefined)
  }

  #requireWithinLimits(right: 'write' | 'read', exchange: string, route: string | undefined): void {
    if (this.#user === undefined) return
    const { account, broker } = this.#user
    if (broker.parameters.excludesRoute(right, [account, namespaceOf(exchange), nameOf(exchange)], route))
      throw this.#refusal(`its topic permissions do not allow the routing key ${quoted(route ?? '#')}`)
  }

  requireSubjectRoute(right: 'write' | 'read', namespace: unknown, given: unknown): void {
    const [guard, name] = [this.#guardOf(this.#text(namespace)), this.#text(given)]
    if (this.#user !== undefined && !mayRouteSubject(this.#user.broker.parameters, guard, right, name))
      throw this.#refusal(`its topic permissions do not allow the subject ${quoted(name)}`)
  }

  requireExchange(given: unknown, route: unknown): void {
    const stored = this.#text(given) as TopicName
    this.require('write', stored)
    this.requireRoute('write', stored, route)
    if (this.#user?.broker.isInternal(stored)) throw this.#refusal(`the exchange ${quoted(stored)} is internal`)
  }

  spend(given: unknown): void {
    if (this.#user === undefined || this.#charges === undefined) return
    const [{ usage }, namespace] = [this.#user.broker, this.#text(given)]
    usage.requireStorage(namespace)
    const waitMs = Math.floor(usage.charge(namespace, 0))
    if (waitMs > 0) {
      const sentence = `the namespace ${quoted(namespace)} has exceeded its quota of bytes per second: try again in ${waitMs} ms`
      throw new GrapevineError('ApiFailed', sentence, { status: 429 })
    }
    usage.charge(namespace, this.#charges.unpaidBytes)
    this.#charges.unpaidBytes = 0
  }

  requireQueue(given: unknown, { mayBeTemporary = false } = {}): void {
    if (this.#user === undefined || this.#charges === undefined) return
    const [{ broker }, { reserved }, stored] = [this.#user, this.#charges, this.#text(given) as TopicName]
    if (reserved.has(stored) || (mayBeTemporary && broker.isTemporary(stored))) return
    if (broker.catalog.has(stored)) return
    this.require('configure', stored)
    reserved.set(stored, broker.reserveQueue(stored))
  }

  requireTopic(given: unknown): void {
    if (this.#user === undefined || this.#charges === undefined) return
    const { broker } = this.#user
    const { reserved } = this.#charges
    const stored = this.#text(given)
    if (isTopicName(stored) && !reserved.has(stored) && broker.isNewTopic(stored))
      reserved.set(stored, broker.reserveQueue(stored))
  }

  requireTarget(given: unknown): void {
    const stored = this.#text(given)
    this.requireQueue(stored)
    if (isTopicName(stored) && this.#charges?.reserved.has(stored)) this.#charges.targets.push(stored)
  }

  requireDeadLetters(given: unknown, source: unknown): void {
    const stored = this.#text(given) as TopicName
    const isKnown = this.#user?.broker.catalog.kindsOf(stored).length !== 0
    if (!isKnown && stored !== `${this.#text(source)}.dead`) this.requireTarget(stored)
  }

  deadLetterExchangeOf(queue: unknown): string | undefined {
    const { deadLetter } = this.#user?.broker.catalog.ownRulesOf(this.#text(queue) as TopicName) ?? {}
    return fieldsOf(deadLetter).exchange as string | undefined
  }

  logNameOf(partition: unknown): string | undefined {
    const id = /^([0-9a-f]{16})\./.exec(this.#text(partition))?.[1]
    return id && this.#user?.broker.logNameOf(id)
  }

  wouldChange(queue: unknown, settings: object): boolean {
    return this.#user?.broker.wouldChange(this.#text(queue) as TopicName, settings) ?? true
  }

  #guardOf(namespace: string): Guard {
    return new Guard(this.account ?? anybody, namespace)
  }

  /** The length is limited, because matching a pattern takes time for each character. */
  #text(name: unknown): string {
    if (typeof name === 'string' && name.length <= limits.apiNameCharsMax) return name
    throw this.#refusal('a name in the request is missing, too long, or not a text')
  }

  #refusal(why: string): GrapevineError<'ApiFailed'> {
    return new GrapevineError('ApiFailed', `the user ${quoted(this.account?.name)} is refused: ${why}`, { status: 403 })
  }
}

const quoted = (name = '') => JSON.stringify(name)
