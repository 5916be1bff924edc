/**
 * Three hosts in network namespaces each run a peer, and clients for MQTT, STOMP and AMQP 1.0 that fail over between
 * all three peers. Every ten seconds, one peer is killed. GRAPEVINE_JAVA=1 adds JMS clients, and GRAPEVINE_SOAK=1 goes
 * on for five minutes.
 */
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import * as assert from 'uvu/assert'
import { whyNoNetworks } from '../../sim/real/hosts/network.ts'
import { compiled } from '../client/jms/java.ts'
import { run } from '../client/kafka/program.ts'
import { certificates } from '../gateway/certificates.ts'
import { suite, type TestTools } from '../helper/suite.ts'
import { causeOutages, outageMsMax, outages } from './outages.ts'
import { addresses, everyMs, killInTurn, reach, sitesOf, startHosts } from './three-hosts.ts'

const test = suite('process')
const name = 'clients of the four ActiveMQ protocols on three hosts lose no accepted message, while peers are killed'
const reason = whyNoNetworks()

const kills = process.env.GRAPEVINE_SOAK ? 30 : 3
const hasJava = process.env.GRAPEVINE_JAVA === '1'
const ports = { openwire: 61616, stomp: 61613, mqtt: 1883, amqp: 5672 }
const lanes = ['mqtt-qos-1', 'mqtt-qos-2', 'stomp-to-amqp10', 'amqp10-to-stomp', ...(hasJava ? ['jms'] : [])]

/** The messages that go one way, such as from STOMP to AMQP 1.0. */
class Lane {
  readonly name: string
  readonly ready = new Set<string>()
  /** When each message was accepted. */
  readonly accepted = new Map<string, number>()
  readonly acceptedOn = new Map<string, number>()
  /** With MQTT, every host must receive each message. A message in a queue goes to any one host. */
  readonly #received = new Map<string, Set<string>>()
  /** Dead letters only help to explain a missing message. */
  readonly #dead = new Set<string>()
  repeats = 0

  constructor(name: string) {
    this.name = name
  }

  add(host: string, { type, id }): void {
    const receiver = this.name.startsWith('mqtt') ? host : 'any host'
    const received = this.#received.get(receiver) ?? new Set()
    this.#received.set(receiver, received)
    if (type === 'accepted') this.acceptedOn.set(host, (this.acceptedOn.get(host) ?? 0) + 1)
    if (type === 'ready') this.ready.add(host)
    else if (type === 'accepted') this.accepted.set(id, Date.now())
    else if (type === 'dead') this.#dead.add(id)
    else if (received.has(id)) this.repeats++
    else received.add(id)
  }

  toString(): string {
    return `${this.name} ${this.accepted.size} (${this.missing().length} on the way, ${this.repeats} repeated)`
  }

  /** After a reconnect, MQTT.js sends its backlog one message at a time, so the last can still be on its way. */
  missing(): string[] {
    return [...this.#received].flatMap(([receiver, ids]) =>
      [...this.accepted]
        .filter(([id]) => !ids.has(id))
        .map(([id, at]) => {
          const fate = this.#dead.has(id) ? 'is a dead letter' : `has not reached ${receiver}`
          return `${this.name}: ${id}, accepted ${Date.now() - at} ms ago, ${fate}`
        }),
    )
  }
}

function serving(address: string): string[] {
  const gateways = Object.entries(ports).map(([protocol, port]) => `${protocol}=${address}:${port}`)
  return ['--serve', gateways.join()]
}

async function programsOf(tools: TestTools): Promise<string[][]> {
  const node = [process.execPath, join(import.meta.dirname, 'activemq-hosts-program.ts')]
  if (!hasJava) return [node]
  const store = join(tools.dir(), 'trusted')
  const file = ['-file', certificates.old.cert]
  await run(tools, ['keytool', '-importcert', '-noprompt', ...file, '-keystore', store, '-storepass', 'trusted'])
  const pom = join(import.meta.dirname, '../client/jms/java/pom.xml')
  const java = await compiled(tools, pom, [join(import.meta.dirname, 'JmsHost.java')])
  return [node, java(`-Djavax.net.ssl.trustStore=${store}`, '-Djavax.net.ssl.trustStorePassword=trusted', 'JmsHost')]
}

async function story(tools: TestTools): Promise<void> {
  const programs = await programsOf(tools)
  const hosts = await startHosts(tools, serving)
  const all = lanes.map((lane) => new Lane(lane))
  const phases = tools.dir()
  const reachInAll = (condition: (lane: Lane) => boolean, what: string) =>
    reach(hosts, () => all.every(condition), what)
  const summary = () => all.join(', ')
  for (const [at, host] of hosts.entries())
    for (const program of programs)
      host.run([...program, host.name, phases, ...addresses.slice(at), ...addresses.slice(0, at)], (line) =>
        all[lanes.indexOf(line.lane)].add(host.name, line),
      )
  await reachInAll(({ ready }) => ready.size === hosts.length, 'all clients have subscribed')
  writeFileSync(join(phases, 'send'), '')

  if (outages === 0) await killInTurn(hosts, { kills, counts: () => all.map(({ accepted }) => accepted.size), summary })
  else
    await causeOutages(sitesOf(hosts), outages, {
      progressOf: (host) => Object.fromEntries(all.map((lane) => [lane.name, lane.acceptedOn.get(host.name) ?? 0])),
      reach: (condition, what) => reach(hosts, condition, what),
    })

  writeFileSync(join(phases, 'drain'), '')
  // The missing messages explain a timeout better than the timeout's own message.
  await reachInAll((lane) => lane.missing().length === 0, 'all accepted messages are received').finally(() =>
    assert.equal(all.flatMap((lane) => lane.missing().slice(0, 10)).join('\n'), ''),
  )
  process.stdout.write(`${summary()}\n`)
  assert.is(all[lanes.indexOf('mqtt-qos-2')].repeats, 0)
}

if (reason !== undefined) test.skip(name, reason)
else test(name, story, { deadlineMs: 600_000 + 2 * kills * everyMs + outages * outageMsMax })

test.run()
