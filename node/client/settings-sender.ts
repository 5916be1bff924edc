/**
 * Decides which options of a group or queue to include in a request. Changeable settings are sent only until the peer
 * has received them once, because repeating them would undo changes made by other clients. After a lost connection,
 * they are sent again only if the peer has lost them.
 */

import { singleFlight } from '../base/async.ts'
import { isError } from '../base/errors.ts'
import type { GroupSettings, PeerId, TopicName } from '../base/types.ts'
import { hasWildcard } from '../base/wire/topic.ts'
import { settingsOf } from '../messaging/lending/rules.ts'
import type { GroupRef } from './consumer.ts'
import type { RemoteOwner } from './owner.ts'
import { connectionLost, identifyPeer } from './socket.ts'

/** The options that cannot change. They are sent with every request, so that the peer can check for a conflict. */
const lasting = new Set(['type', 'from', 'fifo', 'where'])

type Options = GroupRef['options']

export class SettingsSender {
  readonly #owner: RemoteOwner
  readonly #ref: GroupRef
  readonly #lasting: Options
  readonly #changeable: (keyof GroupSettings)[]
  readonly #afterLoss = singleFlight(this.#check.bind(this))
  /** The peer that has received the settings. Undefined while they must be sent. */
  #sentTo: PeerId | undefined
  #isInDoubt = false

  constructor(owner: RemoteOwner, ref: GroupRef) {
    this.#owner = owner
    this.#ref = ref
    this.#lasting = Object.fromEntries(Object.entries(ref.options).filter(([name]) => lasting.has(name)))
    this.#changeable = Object.keys(ref.options).filter((name) => !lasting.has(name)) as (keyof GroupSettings)[]
  }

  /** Calls `ask` with the options for one request. */
  async send<R>(ask: (options: Options) => Promise<R>): Promise<R> {
    if (this.#isInDoubt) await this.#afterLoss()
    try {
      const answer = await ask(this.#sentTo === undefined ? this.#ref.options : this.#lasting)
      this.#sentTo ??= this.#owner.id
      return answer
    } catch (error) {
      if (isError(error, 'ApiFailed') && error.data.status === 0) this.#isInDoubt = this.#sentTo !== undefined
      throw error
    }
  }

  sendAgain(): void {
    this.#sentTo = undefined
  }

  /** Returns a function that gives the options for each connection of one stream. */
  forStream(): (isAgain: boolean) => Options | Promise<Options> {
    const { options, log, topic } = this.#ref
    let sentTo = this.#owner.id
    const again = async () => {
      const { id } = await identifyPeer(this.#owner.link.endpoint)
      if (!(await this.#hasLost(sentTo !== id))) return this.#lasting
      sentTo = id
      return options
    }
    const retried = (error: unknown) =>
      Promise.reject(isError(error, 'NoMajority') ? connectionLost(error.message, error) : error)
    // On a log, each consumer has its own settings. A pattern needs the settings for the topics that appear later.
    return (isAgain) => (isAgain && !log && !hasWildcard(topic) ? again().catch(retried) : options)
  }

  async #check(): Promise<void> {
    const { id } = await identifyPeer(this.#owner.link.endpoint)
    if (await this.#hasLost(this.#sentTo !== id)) this.#sentTo = undefined
    this.#isInDoubt = false
  }

  /** A peer in memory returns with a new id, and another client may have created the group anew with the defaults. */
  async #hasLost(isNewPeer: boolean): Promise<boolean> {
    if (this.#changeable.length === 0) return false
    const { topic, group, queue } = this.#ref
    const { link } = this.#owner
    const found = queue
      ? await link.ask('GET /v1/queues', { name: topic }).then((all) => all.find(({ name }) => name === topic))
      : await link.ask('GET /v1/groups', { topic }).then((all) => all.find(({ name }) => name === group))
    const has = found?.settings
    if (has === undefined) return true
    const defaults = settingsOf({ name: topic as TopicName }, () => undefined)
    return isNewPeer && this.#changeable.every((name) => has[name] === defaults[name])
  }
}
