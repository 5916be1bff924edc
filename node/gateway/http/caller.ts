/** Who has sent a request to the HTTP API, and what that caller may do. It always reflects the current permissions. */
import { GrapevineError } from '../../base/errors.ts'
import { limits } from '../../base/limits.ts'
import type { TopicName } from '../../base/types.ts'
import { nameOf, namespaceOf, storedNameOf } from '../../base/wire/namespace.ts'
import { reasonOf } from '../../base/wire/reason.ts'
import { hasWildcard } from '../../base/wire/topic.ts'
import type { Account } from '../../broker/accounts.ts'
import type { Right } from '../../broker/permissions.ts'
import { includes } from '../../broker/tenancy.ts'
import type { Broker } from '../contract.ts'
import { fieldsOf, type Level, levels, type Need, type Permission, type Permit } from './api/need.ts'

const lacks: Record<Level, string> = {
  nothing: 'a login',
  login: 'a login',
  'read-only': 'the read-only role or an administrator',
  administrator: 'an administrator',
  token: 'the token of the peer',
}

export class Caller implements Permit {
  readonly #user: { account: Account; broker: Broker } | undefined
  /** The bytes of the request that is being checked, until a quota has been charged for them. */
  #unpaidBytes = 0

  /** Without `user`, the caller has the peer's token. */
  constructor(user?: { account: Account; broker: Broker }) {
    this.#user = user
  }

  get account(): Account | undefined {
    return this.#user?.account
  }

  get level(): Level {
    const { account } = this
    if (account === undefined) return 'token'
    if (account.isRemoved) return 'nothing'
    return account.isAdministrator ? 'administrator' : account.isReadOnly ? 'read-only' : 'login'
  }

  /** Throws `ApiFailed` with status 403. `input` is the body or the query of the request. */
  check(need: Need, input?: unknown, bytes = 0): void {
    this.#unpaidBytes = bytes
    const level = typeof need === 'string' ? need : 'login'
    if (!this.has(level)) throw this.#refusal(`this request needs ${lacks[level]}`)
    if (typeof need !== 'string' && !this.has('administrator')) need(fieldsOf(input), this)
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
  }

  requireIn(permission: Permission, givenNamespace: unknown, givenName: unknown): void {
    const [namespace, name] = [this.#text(givenNamespace), this.#text(givenName)]
    if (!this.sees(namespace)) throw this.#refusal(`it has no permissions in the namespace ${quoted(namespace)}`)
    if (permission !== 'see' && !this.account?.may(permission, namespace, name))
      throw this.#refusal(`it needs the permission ${permission} on ${quoted(name)} in ${quoted(namespace)}`)
  }

  requireReadingAll(given: unknown): void {
    const namespace = this.#text(given)
    if (!/^\^?\.[*+]\$?$/.test(this.account?.readPattern(namespace) ?? '.*'))
      throw this.#refusal(`it needs the permission read with the pattern .* in ${quoted(namespace)}`)
  }

  requireRoute(right: 'write' | 'read', exchange: unknown, given: unknown): void {
    if (this.#user === undefined) return
    const [{ account, broker }, stored, route] = [this.#user, this.#text(exchange), this.#text(given ?? '')]
    if (!broker.parameters.mayRoute(right, [account.name, namespaceOf(stored), nameOf(stored)], route))
      throw this.#refusal(`its topic permissions do not allow the routing key ${quoted(route)}`)
  }

  spend(given: unknown): void {
    if (this.#user === undefined) return
    const [{ usage }, namespace] = [this.#user.broker, this.#text(given)]
    try {
      usage.requireStorage(namespace)
    } catch (error) {
      throw new GrapevineError('ApiFailed', reasonOf(error), { status: 507 }, error)
    }
    const waitMs = Math.floor(usage.charge(namespace, 0))
    if (waitMs > 0) {
      const sentence = `the namespace ${quoted(namespace)} has exceeded its quota of bytes per second: try again in ${waitMs} ms`
      throw new GrapevineError('ApiFailed', sentence, { status: 429 })
    }
    usage.charge(namespace, this.#unpaidBytes)
    this.#unpaidBytes = 0
  }

  requireQueueQuota(given: unknown): void {
    const [broker, stored] = [this.#user?.broker, this.#text(given) as TopicName]
    if (broker === undefined || broker.catalog.has(stored)) return
    for (const allowance of broker.tenancy.allowances(namespaceOf(stored), 'maxQueues')) {
      const names = broker.catalog.counted().filter((name) => includes(allowance, namespaceOf(name)))
      const sentence = `the ${allowance.kind} ${quoted(allowance.name)} has reached its quota of ${allowance.max} queues`
      if (names.length >= allowance.max) throw new GrapevineError('ApiFailed', sentence, { status: 507 })
    }
  }

  logNameOf(partition: unknown): string | undefined {
    const id = /^([0-9a-f]{16})\./.exec(this.#text(partition))?.[1]
    return id && this.#user?.broker.logNameOf(id)
  }

  /** A queue that was only sent to does not count for a mere viewer, because opening it decides whether it is FIFO. */
  hasQueue(given: unknown): boolean {
    if (this.#user === undefined) return true
    const [{ account, broker }, stored] = [this.#user, this.#text(given) as TopicName]
    if (!broker.catalog.has(stored)) return false
    const may = (right: Right) => account.may(right, namespaceOf(stored), nameOf(stored))
    return may('read') || may('write') || broker.catalog.isSettled(stored) || broker.engines.logs.has(stored)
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
