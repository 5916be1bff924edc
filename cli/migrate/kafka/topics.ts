/** Pairs the source's topics with those of the destination, and creates the missing topics and partitions. */
import { inParallel } from '../../../node/base/async.ts'
import { limits } from '../../../node/index.ts'
import type { Plan, Setting } from '../migration.ts'
import { timeoutMs } from './broker.ts'
import { placesOf, type Topic } from './cluster.ts'
import { configsOf, copiedOf, noticeable } from './configs.ts'
import { accepted, codeOf, Setback } from './failure.ts'
import type { Ends, Route } from './sink.ts'

export interface Pair {
  readonly from: Topic
  /** Undefined if the destination lacks the topic. */
  readonly to: Topic | undefined
}

interface NewTopic {
  readonly name: string
  readonly numPartitions: number
  readonly replicationFactor: number
  readonly configs: readonly { name: string; value: string }[]
}

/** The number of topics, partitions or groups that are worked on at the same time. */
export const width = 8
const usualReplicas = 3

/** Returns the partitions that exist at both ends. */
export function routesOf({ from, to }: Pair): Route[] {
  if (to === undefined) return []
  return placesOf(from)
    .slice(0, to.leaders.length)
    .map((place) => ({ from: place, to: { topic: to, partition: place.partition } }))
}

export function isIncomplete({ from, to }: Pair): boolean {
  return to === undefined || to.leaders.length < from.leaders.length
}

export class Topics {
  readonly #ends: Ends
  readonly #setting: Setting

  constructor(ends: Ends, setting: Setting) {
    this.#ends = ends
    this.#setting = setting
  }

  async pairs(): Promise<Pair[]> {
    const [sources, destinations] = await Promise.all([this.#ends.source.topics(), this.#ends.destination.topics()])
    const names = [...sources.keys()].filter((name) => this.#setting.isChosen(name)).sort()
    return names.map((name) => ({ from: sources.get(name) as Topic, to: destinations.get(name) }))
  }

  /** Throws if the destination has more partitions, because producers would send keys to other partitions there. */
  checkPartitions({ from, to }: Pair): void {
    if (to === undefined || to.leaders.length <= from.leaders.length) return
    const { source, destination } = this.#ends
    const counts = `${from.leaders.length} in ${source.name}, and ${to.leaders.length} in ${destination.name}`
    throw new Error(`the partitions of topic ${from.name} are ${counts}: add partitions, or delete the topic there`)
  }

  async create(pairs: readonly Pair[]): Promise<void> {
    for (const pair of pairs) this.checkPartitions(pair)
    await inParallel(pairs.filter(isIncomplete), width, ({ from, to }) => (to ? this.#grow(from) : this.#create(from)))
  }

  /** Lists what the topic's copy lacks, or has in another form. */
  async skipsOf(pair: Pair): Promise<Plan['skips']> {
    const { from, to } = pair
    const what = `topic ${from.name}`
    if (to !== undefined) return (await this.differencesOf(pair)).map((why) => ({ what, why: `${why}, and stays so` }))
    const { topic, refused } = await this.#newTopicOf(from)
    const reasons = [...refused]
    if (from.replicas > usualReplicas && topic.replicationFactor < from.replicas)
      reasons.push(`gets fewer than its ${from.replicas} replicas`)
    const hasAppendTime = topic.configs.some(({ value }) => value === 'LogAppendTime')
    if (hasAppendTime && !this.#setting.destination.isGrapevine)
      reasons.push('its records get new times, because it has LogAppendTime')
    return reasons.map((why) => ({ what, why }))
  }

  /** Compares the configs that applications notice. */
  async differencesOf({ from }: Pair): Promise<string[]> {
    const { source, destination } = this.#ends
    const [wanted, found] = await Promise.all([configsOf(source, from.name), configsOf(destination, from.name)])
    return copiedOf(wanted)
      .filter(({ name, value }) => noticeable.includes(name) && found.get(name)?.value !== value)
      .map(({ name, value }) => `${name} is ${found.get(name)?.value} in ${destination.name} instead of ${value}`)
  }

  async #create(from: Topic): Promise<void> {
    const { destination } = this.#ends
    const { topic } = await this.#newTopicOf(from)
    const [answer] = (await destination.toController('createTopics', { topics: [topic], timeoutMs })).topics
    if (answer && codeOf(answer) === 'TOPIC_ALREADY_EXISTS') return
    accepted(answer, `${destination.name} cannot create topic ${from.name}`)
  }

  async #grow({ name, leaders }: Topic): Promise<void> {
    const { destination } = this.#ends
    const topics = [{ name, count: leaders.length, assignments: null }]
    const [answer] = (await destination.toController('createPartitions', { topics, timeoutMs })).results
    // An earlier request has added the partitions, and the brokers do not all show them yet.
    if (answer && codeOf(answer) === 'INVALID_PARTITIONS' && leaders.length <= limits.logPartitionsMax) return
    accepted(answer, `${destination.name} cannot add partitions to topic ${name}`)
  }

  /** Leaves out the configs that the destination refuses, and says why. */
  async #newTopicOf({ name, leaders, replicas }: Topic): Promise<{ topic: NewTopic; refused: string[] }> {
    const { source, destination } = this.#ends
    // Peers choose the replicas themselves, and need not all be listed as brokers.
    const replicationFactor = this.#setting.destination.isGrapevine
      ? -1
      : Math.min(Math.max(replicas, usualReplicas), destination.nodes.length)
    const configs = copiedOf(await configsOf(source, name))
    const whole = { name, numPartitions: leaders.length, replicationFactor, configs }
    if ((await this.#refusalOf(whole)) === undefined) return { topic: whole, refused: [] }
    const refused: string[] = []
    const kept: typeof configs = []
    for (const config of configs) {
      const reason = await this.#refusalOf({ ...whole, configs: [...kept, config] })
      if (reason === undefined) kept.push(config)
      else refused.push(`${config.name}=${config.value} is left out: ${reason}`)
    }
    return { topic: { ...whole, configs: kept }, refused }
  }

  async #refusalOf(topic: NewTopic): Promise<string | undefined> {
    const { destination } = this.#ends
    const request = { topics: [topic], timeoutMs, validateOnly: true }
    const [answer] = (await destination.toController('createTopics', request)).topics
    if (answer && codeOf(answer) === 'INVALID_CONFIG') return answer.errorMessage ?? 'it is not valid'
    if (answer && codeOf(answer) === 'TOPIC_ALREADY_EXISTS') throw new Setback(`topic ${topic.name} is being created`)
    accepted(answer, `${destination.name} cannot create topic ${topic.name}`)
    return undefined
  }
}
