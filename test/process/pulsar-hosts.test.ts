/**
 * Three hosts in network namespaces each run a peer and the Pulsar clients of `pulsar-hosts.py`, which fail over between
 * all three peers. Every ten seconds, one peer is killed. GRAPEVINE_JAVA=1 adds Java consumers, whose acknowledgements
 * have receipts, and GRAPEVINE_SOAK=1 goes on for five minutes.
 */
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import * as assert from 'uvu/assert'
import { whyNoNetworks } from '../../sim/real/hosts/network.ts'
import { compiled } from '../client/jms/java.ts'
import { works } from '../client/kafka/program.ts'
import { certificates } from '../gateway/certificates.ts'
import { suite, type TestTools } from '../helper/suite.ts'
import { causeOutages, outageMsMax, outages } from './outages.ts'
import { type Line, PulsarLedger, topics } from './pulsar-ledger.ts'
import { addresses, everyMs, killInTurn, login, reach, sitesOf, startHosts } from './three-hosts.ts'

const test = suite('process')
const name = 'Pulsar clients on three hosts lose no message and keep each key in order, while peers are killed'
const hasClient = await works(['python3', '-c', 'import pulsar'])
const reason = whyNoNetworks() ?? (hasClient ? undefined : 'python3 with pulsar-client is not here')

const kills = process.env.GRAPEVINE_SOAK ? 30 : 3
const hasJava = process.env.GRAPEVINE_JAVA === '1'
const url = `pulsar+ssl://${addresses.map((address) => `${address}:6651`)}`
const place = (file: string) => join(import.meta.dirname, file)

async function programsOf(tools: TestTools): Promise<Record<string, readonly string[]>> {
  const python = ['python3', place('pulsar-hosts.py')]
  if (!hasJava) return { python }
  const java = await compiled(tools, place('../client/pulsar/java/pom.xml'), [place('PulsarHost.java')])
  return { python, java: java('PulsarHost') }
}

async function story(tools: TestTools): Promise<void> {
  const programs = await programsOf(tools)
  const hosts = await startHosts(tools, (address) => ['--serve', `pulsar=${address}:6651,pulsar-admin=127.0.0.1:8080`])
  const ledger = new PulsarLedger(Object.keys(programs))
  const phases = tools.dir()
  const begin = (phase: string) => writeFileSync(join(phases, phase), '')
  const clients = hosts.flatMap(({ name: host }) => topics.map((topic) => ({ host, topic })))
  const connection = [url, certificates.old.cert, login.name, login.password]
  for (const host of hosts)
    for (const program of Object.values(programs))
      host.run<Line>([...program, host.name, phases, ...connection], (line) => ledger.add(host.name, line))
  for (const subscription of ledger.subscriptions) {
    const isSubscribed = () => clients.every((client) => ledger.count('subscribed', client, subscription) > 0)
    await reach(hosts, isSubscribed, `all consumers of ${subscription} have subscribed`)
    begin('subscribe')
  }
  begin('send')

  const counts = () =>
    clients.flatMap((client) => [
      ledger.count('confirmed', client),
      ...ledger.subscriptions.map((subscription) => ledger.count('received', client, subscription)),
      ...(hasJava ? [ledger.count('acknowledged', client, 'java')] : []),
    ])
  if (outages === 0) await killInTurn(hosts, { kills, counts, summary: () => String(ledger) })
  else
    await causeOutages(sitesOf(hosts), outages, {
      progressOf: ({ name: host }) =>
        Object.fromEntries(topics.map((topic) => [topic, ledger.count('confirmed', { host, topic })])),
      onCut: (cut) => ledger.cuts.push(cut),
      reach: (condition, what) => reach(hosts, condition, what),
    })

  begin('drain')
  const isDrained = () => clients.every((client) => ledger.count('drained', client) > 0) && ledger.isFinished
  // The unfinished messages explain a timeout better than the timeout's own message.
  await reach(hosts, isDrained, 'all messages are confirmed and processed').finally(() =>
    assert.equal([...ledger.violations().slice(0, 20), ...ledger.unfinished().slice(0, 20)], []),
  )
  process.stdout.write(`${ledger}\n`)
}

if (reason !== undefined) test.skip(name, reason)
else test(name, story, { deadlineMs: 600_000 + 2 * kills * everyMs + outages * outageMsMax })

test.run()
