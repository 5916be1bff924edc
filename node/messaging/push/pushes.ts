/**
 * Delivers queues to HTTP endpoints. A push is the registry entry `queue/NAME/push`, so it ends with its queue. Every
 * peer that may call the endpoint consumes from the queue. See docs/concepts/webhooks.md.
 *
 * - `pusher.ts` consumes and settles the messages, and `endpoint.ts` makes one attempt.
 * - `destinations.ts` decides which endpoints this peer may call.
 * - `standard.ts` and `sns.ts` have the headers and the retries of the two kinds of push.
 * - `status.ts` asks the peers why a push is stuck.
 */

import { hash } from 'node:crypto'
import { optionError } from '../../base/errors.ts'
import { limits } from '../../base/limits.ts'
import type { Timer, Web } from '../../base/ports.ts'
import type { Push, PushOptions, PushStatus, TopicName } from '../../base/types.ts'
import { nameOf, namespaceOf } from '../../base/wire/namespace.ts'
import type { Entry } from '../../cluster/registry/entry.ts'
import { parseValue } from '../../cluster/registry/kind.ts'
import { type QueueRegistry, queueSettingOf } from '../../cluster/registry/queues.ts'
import { deletedQueueOf } from '../../cluster/registry/topics.ts'
import type { QueuePushes } from '../queue/queue.ts'
import { Destinations } from './destinations.ts'
import { Pusher, type PusherParts } from './pusher.ts'
import { checkPush, type PushSettings, secretPrefix, storedPush, streamError } from './settings.ts'
import { type Obstacle, pushReports, type Question, type Report, type SurveyParts, statusOf, survey } from './status.ts'

export interface PushesOptions
  extends SurveyParts,
    Omit<PusherParts, 'web' | 'destinations' | 'isForbidden' | 'onGone'> {
  queueRegistry: QueueRegistry
  web: Web | undefined
  /** See `PeerOptions.allowPush`. */
  allowed: readonly string[]
  mayRead(user: string, namespace: string, name: string): boolean
}

const pushEntry = 'push'
/** The hash of a URL that has answered with 410. It is a separate entry, so that it undoes no change of the push. */
const goneEntry = 'push-gone'

export class Pushes implements QueuePushes {
  readonly #options: PushesOptions
  readonly #destinations: Destinations
  readonly #running = new Map<string, { pusher: Pusher; ending: Timer | undefined }>()
  #isOpen = false

  constructor(options: PushesOptions) {
    this.#options = options
    this.#destinations = new Destinations(options.web === undefined ? [] : options.allowed)
    options.calls.serve(pushReports, (questions) => questions.map((each) => this.#reportOn(each)))
  }

  start(): void {
    this.#isOpen = true
    if (this.#options.allowed.length > 0) for (const [queue] of this.all()) this.#update(queue)
  }

  close(): void {
    this.#isOpen = false
    for (const queue of this.#running.keys()) this.#update(queue as TopicName)
    this.#options.web?.close()
  }

  onEntry(entry: Entry): void {
    const setting = queueSettingOf(entry)
    const isOwn = setting?.about === pushEntry || setting?.about === goneEntry
    const queue = isOwn ? setting.queue : deletedQueueOf(entry)
    if (queue !== undefined) this.#update(queue)
  }

  settingsOf(queue: TopicName): PushSettings | undefined {
    return parseValue(storedPush, this.#options.queueRegistry.get(queue, pushEntry) ?? '')
  }

  all(): [TopicName, PushSettings][] {
    return this.#options.queueRegistry.names(pushEntry).flatMap((queue) => {
      const settings = this.settingsOf(queue)
      return settings === undefined ? [] : [[queue, settings] as [TopicName, PushSettings]]
    })
  }

  check(url: string, options: PushOptions): void {
    checkPush(url, options)
  }

  async push(queue: TopicName, url: string, options: PushOptions, user?: string): Promise<Push> {
    await this.#options.view.lookUp()
    if (this.#isStream(queue)) throw streamError(nameOf(queue))
    const owner = user === undefined ? undefined : { user, reads: nameOf(queue) }
    const settings = await this.set(queue, { ...checkPush(url, options), owner })
    const [status] = await this.#statusesOf([[queue, settings]])
    return { ...(status as PushStatus), secret: settings.secret }
  }

  /** Without a secret, the push keeps its present secret or gets a new one. Rejects with `RegistryFull`. */
  async set(queue: TopicName, wanted: Omit<PushSettings, 'secret'> & PushOptions): Promise<PushSettings> {
    const { queueRegistry, random, clock } = this.#options
    const known = this.settingsOf(queue)
    if (known === undefined) this.requireRoom()
    const secret = wanted.secret ?? known?.secret ?? secretPrefix + Buffer.from(random.bytes(32)).toString('base64')
    const isChange = known !== undefined && known.secret !== secret
    const replaced = isChange ? { secret: known.secret, until: clock.now() + limits.pushOldSecretMs } : known?.replaced
    const settings = storedPush.parse({ ...wanted, secret, replaced })
    const text = JSON.stringify(settings)
    if (text !== JSON.stringify(known)) await queueRegistry.set(queue, pushEntry, text)
    if (queueRegistry.get(queue, goneEntry)) await queueRegistry.set(queue, goneEntry, '')
    return settings
  }

  requireRoom(): void {
    const max = limits.pushesMax
    if (this.#options.queueRegistry.names(pushEntry).length < max || this.all().length < max) return
    throw optionError('url', `the cluster has ${max} pushes, which is the limit: stop a push first`)
  }

  async stop(queue: TopicName): Promise<boolean> {
    const { view, queueRegistry } = this.#options
    await (view.current() ?? view.refresh())
    if (this.settingsOf(queue) === undefined) return false
    await queueRegistry.set(queue, pushEntry, '')
    return true
  }

  async status(queue: TopicName): Promise<PushStatus | undefined> {
    await this.#options.view.refresh()
    const settings = this.#current(queue)
    return settings && (await this.#statusesOf([[queue, settings]]))[0]
  }

  /** Describes all pushes for the inventory. The path of a URL can be a secret, so only the origin is shown. */
  async statuses(): Promise<Map<TopicName, PushStatus>> {
    const all = this.all().filter(([queue]) => this.#current(queue) !== undefined)
    const statuses = all.length === 0 ? [] : await this.#statusesOf(all)
    return new Map(statuses.map((each, at) => [all[at]?.[0] as TopicName, { ...each, url: new URL(each.url).origin }]))
  }

  /** Whether any running peer lists the URL's host. */
  async isAllowed(url: string): Promise<boolean> {
    if (this.#destinations.allows(new URL(url))) return true
    const [reports = []] = await survey(this.#options, [{ queue: '', origin: new URL(url).origin }])
    return reports.some(({ isAllowed }) => isAllowed)
  }

  async #statusesOf(pushes: [TopicName, PushSettings][]): Promise<PushStatus[]> {
    const questions = pushes.map(([queue, { url }]) => ({ queue, origin: new URL(url).origin }))
    const reports = await survey(this.#options, questions)
    return pushes.map(([queue, each], at) => statusOf(each, reports[at] ?? [], this.#obstacleOf(queue, each)))
  }

  #reportOn({ queue, origin }: Question): Report {
    const { latest } = this.#running.get(queue)?.pusher ?? {}
    return {
      isAllowed: latest?.kind !== 'refused' && this.#destinations.allows(new URL(origin)),
      problem: latest?.kind === 'accepted' ? undefined : latest?.problem,
      ageMs: latest && this.#options.steady.now() - latest.at,
    }
  }

  #obstacleOf(queue: TopicName, settings: PushSettings): Obstacle | undefined {
    if (this.#isStream(queue)) return 'stream'
    if (this.#isGone(queue, settings)) return 'gone'
    return this.#isForbidden(queue, settings) ? 'forbidden' : undefined
  }

  #isStream(queue: TopicName): boolean {
    return this.#options.queues.rules.catalog.rulesOf(queue)?.isStream === true
  }

  #isGone(queue: TopicName, { url }: PushSettings): boolean {
    return this.#options.queueRegistry.get(queue, goneEntry) === hash('sha256', url)
  }

  async #onGone(queue: TopicName, { url }: PushSettings): Promise<void> {
    // A write would create a deleted queue again.
    await this.#options.view.lookUp()
    if (this.settingsOf(queue)?.url === url)
      await this.#options.queueRegistry.set(queue, goneEntry, hash('sha256', url))
  }

  #isForbidden(queue: TopicName, { owner }: PushSettings): boolean {
    return owner !== undefined && !this.#options.mayRead(owner.user, namespaceOf(queue), owner.reads)
  }

  #current(queue: TopicName): PushSettings | undefined {
    const settings = this.settingsOf(queue)
    return (settings?.sns?.until ?? Number.POSITIVE_INFINITY) > this.#options.clock.now() ? settings : undefined
  }

  #update(queue: TopicName): void {
    const { web, clock } = this.#options
    const running = this.#running.get(queue)
    const current = this.#isOpen ? this.#current(queue) : undefined
    const settings = current === undefined || this.#isGone(queue, current) ? undefined : current
    if (JSON.stringify(settings) === JSON.stringify(running?.pusher.settings)) return
    this.#end(queue)
    if (web === undefined || settings === undefined || !this.#destinations.allows(new URL(settings.url))) return
    const isForbidden = () => this.#isForbidden(queue, settings)
    const onGone = () => this.#onGone(queue, settings)
    const parts = { ...this.#options, web, destinations: this.#destinations, isForbidden, onGone }
    const pusher = new Pusher(queue, settings, parts)
    const until = settings.sns?.until
    const ending = until === undefined ? undefined : clock.after(until - clock.now(), () => this.#end(queue))
    this.#running.set(queue, { pusher, ending })
    pusher.run().catch(clock.tasks.reporting('push a queue'))
  }

  #end(queue: TopicName): void {
    const running = this.#running.get(queue)
    this.#running.delete(queue)
    running?.ending?.cancel()
    running?.pusher.stop()
  }
}
