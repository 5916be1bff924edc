/**
 * Exchanges of all vhosts. The core has their types, bindings and alternate exchanges. This peer remembers the rest of
 * how a client declared them, for the time that it runs.
 */
import { isError } from '../../errors.ts'
import type { BindOptions, ExchangeType, TopicName } from '../../types.ts'
import type { Broker, Router } from '../contract.ts'
import { AmqpError } from './errors.ts'
import type { Table } from './field-table.ts'
import { textOf } from './message.ts'
import { coreNameOf } from './names.ts'

export const predeclared: ReadonlyMap<string, ExchangeType> = new Map([
  ['amq.direct', 'direct'],
  ['amq.fanout', 'fanout'],
  ['amq.topic', 'topic'],
  ['amq.headers', 'headers'],
  ['amq.match', 'headers'],
])

export const types: ReadonlyMap<string, ExchangeType> = new Map([
  ['direct', 'direct'],
  ['fanout', 'fanout'],
  ['topic', 'topic'],
  ['headers', 'headers'],
  ['x-consistent-hash', 'consistent-hash'],
])

export interface ExchangeDeclaration {
  readonly type: string
  readonly durable: boolean
  readonly autoDelete: boolean
  readonly internal: boolean
  readonly arguments: Table
}

const followMs = 200

export class Exchanges {
  readonly #broker: Broker
  readonly #router: Router
  readonly #declared = new Map<TopicName, ExchangeDeclaration>()
  /** Auto-delete exchanges that have had a binding: they go with the last one. */
  readonly #passing = new Set<TopicName>()

  constructor(broker: Broker, router: Router) {
    this.#broker = broker
    this.#router = router
  }

  /** Resolves when the exchange is known. Undefined if it is known now. Rejects with `AmqpError` if there is none. */
  expect(vhost: string, name: string): Promise<void> | undefined {
    const core = coreNameOf(vhost, name)
    if (this.#router.settings(core) !== undefined) return undefined
    const type = predeclared.get(name)
    return this.#broker.peer.exchange(core, type && { type }).then(
      () => undefined,
      (error) => {
        if (isError(error, 'NoExchange')) throw new AmqpError('NOT_FOUND', `no exchange '${name}' in vhost '${vhost}'`)
        throw error
      },
    )
  }

  isInternal(core: TopicName): boolean {
    return this.#declared.get(core)?.internal === true
  }

  async declare(vhost: string, name: string, asked: ExchangeDeclaration): Promise<void> {
    const type = types.get(asked.type)
    if (type === undefined) throw new AmqpError('COMMAND_INVALID', `unknown exchange type '${asked.type}'`)
    const core = coreNameOf(vhost, name)
    const refusal = (argument: string, received: unknown, current: unknown) => {
      const sentence = `inequivalent arg '${argument}' for exchange '${name}' in vhost '${vhost}': received '${received}' but current is '${current}'`
      return new AmqpError('PRECONDITION_FAILED', sentence)
    }
    if (predeclared.has(name)) await this.expect(vhost, name)
    else if (name.startsWith('amq.'))
      throw new AmqpError('ACCESS_REFUSED', `exchange name '${name}' contains reserved prefix 'amq.*'`)
    // It may have been deleted on another peer.
    if (this.#router.settings(core) === undefined) this.#declared.delete(core)
    const alternate = asked.arguments['alternate-exchange']
    try {
      await this.#broker.peer.exchange(core, {
        type,
        ...(typeof alternate === 'string' && { alternate: coreNameOf(vhost, alternate) }),
      })
    } catch (error) {
      if (!isError(error, 'ExchangeConflict')) throw error
      const { has } = error.data
      throw has.type === type
        ? refusal('alternate-exchange', alternate, has.alternate)
        : refusal('type', asked.type, has.type)
    }
    const known = this.#declared.get(core)
    if (known !== undefined) {
      if (known.durable !== asked.durable) throw refusal('durable', asked.durable, known.durable)
      if (known.autoDelete !== asked.autoDelete) throw refusal('auto_delete', asked.autoDelete, known.autoDelete)
      if (known.internal !== asked.internal) throw refusal('internal', asked.internal, known.internal)
    } else if (!predeclared.has(name)) this.#declared.set(core, asked)
  }

  async delete(vhost: string, name: string, ifUnused: boolean): Promise<void> {
    if (name === '' || predeclared.has(name))
      throw new AmqpError('ACCESS_REFUSED', `operation not permitted on the exchange '${name}'`)
    const core = coreNameOf(vhost, name)
    if (ifUnused && this.#router.isBound(core))
      throw new AmqpError('PRECONDITION_FAILED', `exchange '${name}' in vhost '${vhost}' in use`)
    await this.#delete(core)
    await this.onUnbound()
  }

  /** `act`: binds or unbinds with what the core calls it. */
  async change(
    change: 'bind' | 'unbind',
    vhost: string,
    { source, routingKey, arguments: given }: { source: string; routingKey: string; arguments: Table },
    act: (core: TopicName, options: BindOptions) => Promise<void>,
  ): Promise<void> {
    if (source === '') throw new AmqpError('ACCESS_REFUSED', 'operation not permitted on the default exchange')
    await this.expect(vhost, source)
    const core = coreNameOf(vhost, source)
    const isByHeaders = this.#router.settings(core)?.type === 'headers'
    await act(core, { route: routingKey, ...(isByHeaders && headersIn(given)) })
    if (change === 'unbind') await this.onUnbound()
    else if (this.#declared.get(core)?.autoDelete) this.#passing.add(core)
  }

  /** Call this when bindings are gone. With an exchange that goes, others may lose their last binding. */
  async onUnbound(): Promise<void> {
    const next = () => [...this.#passing].find((core) => !this.#router.isBound(core))
    for (let core = next(); core !== undefined; core = next()) await this.#delete(core)
  }

  /** Forgets exchanges that were deleted on another peer, or by another protocol. */
  forgetDeleted(): void {
    for (const core of this.#declared.keys()) {
      if (this.#router.settings(core) !== undefined) continue
      this.#declared.delete(core)
      this.#passing.delete(core)
    }
  }

  /** Call this when queues are gone. Their bindings follow. */
  onQueuesGone(): void {
    if (this.#passing.size > 0) setTimeout(() => void this.onUnbound().catch(() => undefined), followMs).unref()
  }

  async #delete(core: TopicName): Promise<void> {
    this.#declared.delete(core)
    this.#passing.delete(core)
    try {
      await (await this.#broker.peer.exchange(core)).delete()
    } catch (error) {
      if (!isError(error, 'NoExchange')) throw error
    }
  }
}

export function headersIn(given: Table): Pick<BindOptions, 'headers' | 'match'> {
  const { 'x-match': match, ...wanted } = given
  const headers = Object.entries(wanted).map(([name, value]) => [name, value === null ? true : textOf(value)] as const)
  const kinds = ['all', 'any', 'all-with-x', 'any-with-x'] as const
  const kind = match === undefined ? 'all' : kinds.find((each) => each === match)
  if (kind === undefined)
    throw new AmqpError('PRECONDITION_FAILED', `Invalid x-match field value ${match}; expected all or any`)
  return { headers: Object.fromEntries(headers), match: kind }
}
