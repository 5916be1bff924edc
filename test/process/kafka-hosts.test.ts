/**
 * Three hosts in network namespaces each run a peer and the Kafka clients of `kafka-hosts.py`, which use all three
 * peers. Every ten seconds, one host is cut off or its peer is killed. GRAPEVINE_SOAK=1 goes on for ten minutes.
 */
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import * as assert from 'uvu/assert'
import type { Host } from '../../sim/real/hosts/host.ts'
import { whyNoNetworks } from '../../sim/real/hosts/network.ts'
import { Rng } from '../../sim/world/random.ts'
import { works } from '../client/kafka/program.ts'
import { certificates } from '../gateway/certificates.ts'
import { suite } from '../helper/suite.ts'
import { KafkaLedger, type Line } from './kafka-ledger.ts'
import { causeOutages, outageMsMax, outages } from './outages.ts'
import { addresses, everyMs, login, reach as reachOn, sitesOf, startHosts } from './three-hosts.ts'

const test = suite('process')
const name = 'Kafka clients on three hosts copy each record exactly once, while hosts are cut off and peers are killed'
const hasClient = await works(['python3', '-c', 'import confluent_kafka'])
const reason = whyNoNetworks() ?? (hasClient ? undefined : 'python3 with confluent-kafka is not here')

const faults = process.env.GRAPEVINE_SOAK ? 60 : 3
/** The longer cuts outlast the session of a group member, which is six seconds. */
const cutMs = { min: 3_000, max: 8_000 }
const connection = {
  'bootstrap.servers': addresses.join(','),
  'security.protocol': 'SASL_SSL',
  'sasl.mechanism': 'PLAIN',
  'sasl.username': login.name,
  'sasl.password': login.password,
  'ssl.ca.location': certificates.old.cert,
  // The certificate does not name the addresses of the hosts.
  'ssl.endpoint.identification.algorithm': 'none',
}

/** Waits for a condition, and fails as soon as a client has failed. */
function reach(hosts: readonly Host[], ledger: KafkaLedger, condition: () => boolean, what: string): Promise<boolean> {
  const isReached = () => {
    assert.equal(ledger.failures, [])
    return condition()
  }
  return reachOn(hosts, isReached, what)
}

/** Returns a condition that is true when, from now on, every host has stored an order and the group has committed. */
function progressOf(hosts: readonly Host[], ledger: KafkaLedger): () => boolean {
  const counts = () => [ledger.count('committed'), ...hosts.map((host) => ledger.count('acknowledged', host.name))]
  const before = counts()
  return () => counts().every((count, at) => count > (before[at] ?? 0))
}

async function disturb(hosts: readonly Host[], ledger: KafkaLedger): Promise<void> {
  const random = new Rng(1)
  const begun = Date.now()
  const seconds = () => ((Date.now() - begun) / 1_000).toFixed(1)
  for (let turn = 0; turn < faults; turn++) {
    const host = hosts[turn % hosts.length] as Host
    const isKilled = turn % 2 === 1
    const from = seconds()
    if (isKilled) await host.kill()
    else {
      await host.cutOff()
      await sleep(random.int(cutMs.min, cutMs.max))
      await host.comeBack()
    }
    const fault = `${host.name} ${isKilled ? 'killed' : 'cut off'} from ${from} to ${seconds()} s`
    await reach(hosts, ledger, progressOf(hosts, ledger), `the clients make progress after this fault: ${fault}`)
    process.stdout.write(`${fault}, progress at ${seconds()} s; ${summaryOf(ledger)}\n`)
    await sleep(Math.max(0, begun + (turn + 1) * everyMs - Date.now()))
  }
}

function summaryOf(ledger: KafkaLedger): string {
  const events = ['acknowledged', 'committed', 'aborted', 'fenced', 'assigned'] as const
  return events.map((event) => `${ledger.count(event)} ${event}`).join(', ')
}

if (reason !== undefined) test.skip(name, reason)
else
  test(
    name,
    async (tools) => {
      const hosts = await startHosts(tools, (address) => [
        '--serve',
        `kafka=${address}:9092`,
        '--kafka-advertise',
        address,
      ])
      const ledger = new KafkaLedger()
      const phases = tools.dir()
      const program = join(import.meta.dirname, 'kafka-hosts.py')
      for (const host of hosts)
        host.run<Line>(['python3', program, host.name, phases, JSON.stringify(connection)], (line) =>
          ledger.add(host.name, line),
        )
      const isWorking = () => hosts.every((host) => ledger.count('aborted', host.name) > 0)
      await reach(hosts, ledger, isWorking, 'every host has aborted a transaction')

      if (outages === 0) await disturb(hosts, ledger)
      else
        await causeOutages(sitesOf(hosts), outages, {
          progressOf: ({ name }) => ({
            producers: ledger.count('acknowledged', name),
            group: ledger.count('committed'),
          }),
          reach: (condition, what) => reach(hosts, ledger, condition, what),
        })

      writeFileSync(join(phases, 'drain'), '')
      await reach(hosts, ledger, () => ledger.count('drained') === hosts.length, 'all orders are acknowledged')
      const readTo = (readers: number) =>
        reach(hosts, ledger, () => ledger.readersAtEnd === readers, `${readers} readers have read all records`)
      // The violations explain a timeout better than the timeout's own message.
      const judge = () => assert.equal(ledger.violations().slice(0, 20), [])
      await readTo(hosts.length).finally(judge)
      writeFileSync(join(phases, 'reread'), '')
      await readTo(2 * hosts.length).finally(judge)
      process.stdout.write(`${summaryOf(ledger)}\n`)
    },
    { deadlineMs: 300_000 + 2 * faults * everyMs + outages * outageMsMax },
  )

test.run()
