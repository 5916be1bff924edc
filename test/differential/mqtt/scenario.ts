/**
 * Plays a random scenario of three MQTT clients, and returns everything that they received. After each step, the
 * clients wait until the step has had all its effects, so the trace depends only on the seed.
 *
 * Scenarios leave out what docs/protocols/mqtt.md lists as different: a client never has overlapping filters, a
 * repeated subscription keeps its options No Local and Retain As Published, and the reason code "No matching
 * subscribers" counts as success. They also have no shared subscriptions, whose choice of a member is up to the server.
 */
import { Rng } from '../../../sim/world/random.ts'
import { TestClient } from '../../gateway/mqtt/client.ts'

const topics = ['a', 'a/b', 'a/c', 'a/b/c', 'b/b', 'b', '/b', 'a/', 'ü x/b']
const filters = [...topics, '#', '+', 'a/#', 'a/+', '+/b', '+/+', 'a/b/#', '+/+/c', '/+', 'b/#']
const stepsPerScenario = 24

function matches(filter: string, topic: string): boolean {
  return new RegExp(`^${`/${filter}`.replaceAll('+', '[^/]*').replace('/#', '(/.*)?')}$`).test(`/${topic}`)
}

class Scenario {
  readonly trace = []
  readonly #random: Rng
  readonly #prefix: string
  readonly #addresses: string[]
  readonly #isMosquitto: boolean
  readonly #actors
  #observer: TestClient
  #count = 0

  constructor(seed: number, run: string, addresses: string[], isMosquitto: boolean) {
    this.#random = new Rng(`${seed}/mqtt`)
    this.#prefix = `${run}-${seed}`
    this.#addresses = addresses
    this.#isMosquitto = isMosquitto
    this.#actors = ['x', 'y', 'z'].map((name) => ({
      name,
      version: this.#random.pick([3, 4, 5, 5, 5]),
      filters: new Map(),
    }))
  }

  async play(): Promise<void> {
    try {
      this.#observer = await TestClient.connect(this.#addresses[0])
      await this.#observer.subscribe(`${this.#prefix}/data/#`, { qos: 0, rh: 2 })
      for (let step = 0; step < stepsPerScenario; step++) {
        const actor = this.#random.pick(this.#actors)
        const kinds = [
          'publish',
          'publish',
          'publish',
          'publish',
          'publish',
          'subscribe',
          'subscribe',
          'subscribe',
          'other',
        ]
        const kind = this.#random.pick(kinds)
        const other = this.#random.pick([
          'unsubscribe',
          'connect',
          'disconnect',
          'disconnect',
          'vanish',
          'vanish',
          'withhold',
        ])
        const isOther = kind === 'other' || (step > 8 && this.#random.chance(0.2))
        const action = actor.client === undefined ? 'connect' : isOther ? other : kind
        this.trace.push([actor.name, action, await this[action](actor)])
        // The actor goes first, so that its message with QoS 0 has been handled.
        if (actor.client) await this.#settle(actor)
        await Promise.all(
          this.#actors.filter((each) => each.client && each !== actor).map((each) => this.#settle(each)),
        )
        for (const each of this.#actors)
          if (each.got?.length > 0) this.trace.push([each.name, 'got', each.got.splice(0)])
      }
    } finally {
      for (const client of [this.#observer, ...this.#actors.map(({ client }) => client)]) client?.close()
    }
  }

  async connect(actor) {
    const random = this.#random
    const address = this.#addresses[random.int(0, 2) % this.#addresses.length]
    const clean = random.chance(0.25)
    const sessionExpiryInterval = random.pick([0, 600, 600, 600])
    const { topic, payload, qos, retain, properties } = this.#message(actor)
    const will = random.chance(0.4) ? { topic, payload: payload || 'will', qos, retain, properties } : undefined
    const clientId = `${this.#prefix}-${actor.name}`
    const previous = actor.client
    // mosquitto 2.0 skips the will when a second connection resumes the session (eclipse-mosquitto/mosquitto#3509). MQTT
    // treats the first connection as lost, so it is dropped first on mosquitto. The peers get the real takeover.
    if (this.#isMosquitto && previous && actor.will && !clean) await this.vanish(actor)
    const fields = { protocolVersion: actor.version, clientId, clean, will, properties: { sessionExpiryInterval } }
    actor.client = await TestClient.connect(address, fields)
    const { reasonCode, returnCode } = actor.client.connack
    if (reasonCode || returnCode) throw new Error(`the connection was refused with ${reasonCode || returnCode}`)
    await previous?.closed()
    Object.assign(actor, { will, isWithholding: false, got: [] })
    await actor.client.subscribe(`${this.#prefix}/marks/${actor.name}`)
    return { clean, sessionExpiryInterval, will: will?.payload, isPresent: actor.client.connack.sessionPresent }
  }

  async publish(actor) {
    const { topic, payload, ...fields } = this.#message(actor)
    const reason = await actor.client.publish(topic, payload, fields)
    return [this.#short(topic), payload, fields.qos, fields.retain, (reason ?? 0) < 0x80]
  }

  async subscribe(actor) {
    const random = this.#random
    const overlaps = (one, other) =>
      one !== other && topics.some((topic) => matches(one, topic) && matches(other, topic))
    const filter = random.pick(
      filters.filter((each) => ![...actor.filters.keys()].some((known) => overlaps(each, known))),
    )
    const flags = actor.filters.get(filter) ?? { nl: random.chance(0.3), rap: random.chance(0.3) }
    const more = { ...flags, rh: random.int(0, 2) }
    const identified = random.chance(0.4) && { properties: { subscriptionIdentifier: random.int(1, 20_000) } }
    const options = { qos: random.int(0, 2), ...(actor.version === 5 && { ...more, ...identified }) }
    actor.filters.set(filter, flags)
    return [filter, options, await actor.client.subscribe(`${this.#prefix}/data/${filter}`, options)]
  }

  async unsubscribe(actor) {
    const filter = this.#random.pick([...actor.filters.keys(), 'a/b'])
    actor.filters.delete(filter)
    return [filter, (await actor.client.unsubscribe(`${this.#prefix}/data/${filter}`)) ?? null]
  }

  async disconnect(actor) {
    const sendsWill = actor.version === 5 && this.#random.chance(0.3)
    await actor.client.disconnect(sendsWill ? { reasonCode: 4 } : {})
    return this.#leave(actor, sendsWill)
  }

  async vanish(actor) {
    actor.client.socket.end()
    await actor.client.closed()
    return this.#leave(actor, true)
  }

  /** The client stops acknowledging new messages, so its next connection must get them again. */
  async withhold(actor) {
    actor.isWithholding = true
    return null
  }

  async #leave(actor, sendsWill: boolean) {
    actor.client = undefined
    while (sendsWill && actor.will && `${(await this.#observer.next('publish')).payload}` !== actor.will.payload);
    return sendsWill
  }

  #message({ version }) {
    const random = this.#random
    const properties = {
      ...(random.chance(0.2) && { contentType: 'text/plain', payloadFormatIndicator: true }),
      ...(random.chance(0.2) && { responseTopic: 'reply/to', correlationData: Buffer.of(0, 200) }),
      ...(random.chance(0.2) && { userProperties: { k: ['1', '2'], other: '' } }),
      ...(random.chance(0.2) && { messageExpiryInterval: 3_600 }),
    }
    return {
      topic: `${this.#prefix}/data/${random.pick(topics)}`,
      payload: random.chance(0.1) ? '' : `m${this.#count++}`,
      qos: random.int(0, 2),
      retain: random.chance(0.4),
      properties: version === 5 ? properties : undefined,
    }
  }

  /** Collects the client's messages. `UNSUBSCRIBE` catches up with other peers, and the mark follows all messages. */
  async #settle(actor) {
    const { client } = actor
    const mark = `${this.#prefix}/marks/${actor.name}`
    const got = []
    await client.unsubscribe('unused')
    await client.publish(mark, '', { qos: 0 })
    for (;;) {
      const packet = await client.next('publish')
      if (!actor.isWithholding || packet.retain || packet.topic === mark) await client.acknowledge(packet)
      if (packet.topic === mark) break
      const { topic, payload, qos, retain, dup, properties: { messageExpiryInterval, ...others } = {} } = packet
      const properties = Object.entries({ ...others, ...(messageExpiryInterval && { expires: true }) })
      properties.sort(([a], [b]) => (a < b ? -1 : 1))
      got.push({ topic: this.#short(topic), payload: `${payload}`, qos, retain, dup, properties })
    }
    await client.ping()
    // The order of retained messages is not specified.
    actor.got.push(...(this.trace.at(-1)[1] === 'subscribe' ? got.sort((a, b) => (a.topic < b.topic ? -1 : 1)) : got))
  }

  #short(topic: string): string {
    return topic.slice(`${this.#prefix}/data/`.length)
  }
}

export async function play(seed: number, addresses: string[], { isMosquitto = false } = {}): Promise<unknown[]> {
  const scenario = new Scenario(seed, Date.now().toString(36), addresses, isMosquitto)
  await scenario.play().catch((error) => scenario.trace.push(['failed', error.message]))
  return JSON.parse(JSON.stringify(scenario.trace))
}

/** Plays the scenario, and returns its first difference from a trace of mosquitto. */
export async function differenceFrom(expected: unknown[], seed: number, addresses: string[]) {
  const actual = await play(seed, addresses)
  const differs = (_, at: number) => JSON.stringify(expected[at]) !== JSON.stringify(actual[at])
  const at = (expected.length > actual.length ? expected : actual).findIndex(differs)
  return at < 0 ? undefined : { seed, expected: expected[at], actual: actual[at], history: actual.slice(0, at) }
}
