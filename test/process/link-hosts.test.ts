/** A hub of three peers, and sites behind routers. Sites take MQTT and AMQP, and the hub's consumers use Kafka and SQS. */
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import * as assert from 'uvu/assert'
import { Ledger } from '../../sim/linked/ledger.ts'
import { Host } from '../../sim/real/hosts/host.ts'
import { Internet, whyNoRouters } from '../../sim/real/hosts/internet.ts'
import { Rng } from '../../sim/world/random.ts'
import { sizes, suite } from '../helper/suite.ts'
import { until } from '../helper/until.ts'

const test = suite('link hosts')
const reason = whyNoRouters()
const program = [process.execPath, join(import.meta.dirname, 'link-program.ts')]
const patienceMs = 180_000

async function startMeshes(tools, count) {
  const internet = await Internet.on(tools)
  const joins = [1, 2, 3].flatMap((n) => ['--join', `/ip4/203.0.113.${n}/tcp/4001`])
  const startHub = async (n) => {
    const host = new Host(`hub${n}`, await internet.publicHost(n), tools, 'the secret of the hub, which no site has')
    await host.up(['--production', ...joins, '--link-listen', '/ip4/0.0.0.0/tcp/4003', '--serve', 'kafka,sqs'])
    return host
  }
  const hubs = await Promise.all([1, 2, 3].map(startHub))
  await hubs[0].command(['wait', '--peers', '3'])
  await hubs[0].command(['subject', 'bind', 'readings/#', '--log', 'readings'])
  const sites = []
  for (let n = 1; n <= count; n++) {
    const [name, { host: network, router }] = [`shop${n}`, await internet.site(n, 'random')]
    const flows = ['--in', 'queue:orders', '--in', 'subject:readings/{link}/#']
    const invite = await hubs[n % 3].command(['link', 'invite', name, ...flows, '--quiet'])
    const host = new Host(name, network, tools, `the secret of ${name}`)
    await host.up(['--link', invite.trim(), '--serve', 'mqtt,amqp'])
    sites.push({ host, router })
  }
  return { hubs, sites }
}

async function cut(network, ms) {
  await network.cutOff('wan')
  await sleep(ms)
  await network.comeBack('wan')
}

/** Feeds the programs' lines to a ledger. */
class Traffic {
  ledger = new Ledger()
  stored = { readings: new Map(), orders: new Map() }
  #confirms = new Map()
  #errors = new Set()

  onLine = ({ flow, sent, confirmed, stored, at, error }) => {
    if (error !== undefined && !this.#errors.has(error)) process.stdout.write(`a client was told: ${error}\n`)
    this.#errors.add(error)
    if (sent !== undefined) {
      const confirming = new Promise((resolve) => this.#confirms.set(`${flow} ${sent}`, resolve))
      this.ledger.send(flow, sent.split(' ')[0], 0, () => confirming).catch(assert.unreachable)
    }
    this.#confirms.get(`${flow} ${confirmed}`)?.()
    if (stored === undefined) return
    if ((this.stored[flow].get(at) ?? stored) !== stored) this.ledger.violations.push(`${flow} has two values at ${at}`)
    this.stored[flow].set(at, stored)
  }

  get #places() {
    return Object.entries(this.stored).map(([flow, all]) => [
      { flow, mesh: 'hub', isExact: true, sourceOrder: 'always' },
      [...all].sort(([a], [b]) => a - b).map(([, value]) => value),
    ])
  }

  get missing() {
    return this.#places.flatMap((place) => this.ledger.missing(...place))
  }

  judge() {
    for (const place of this.#places) this.ledger.judge(...place)
  }
}

for (const [tier, { count, faults }] of sizes(test, { count: 2, faults: 5 }, { count: 5, faults: 40 })) {
  const name = `${count} sites lose and repeat nothing under ${faults} faults, and the hub is healthy without them`
  const run = async (tools) => {
    const { hubs, sites } = await startMeshes(tools, count)
    const [traffic, stop, random] = [
      new Traffic(),
      join(tools.dir(), 'stop'),
      new Rng(Number(process.env.GRAPEVINE_SEED ?? 1)),
    ]
    for (const hub of hubs) hub.run([...program, 'hub'], traffic.onLine)
    for (const { host } of sites) host.run([...program, 'site', host.name, stop], traffic.onLine)
    const counts = () => Object.values(traffic.stored).map(({ size }) => size)
    const loseDisk = async () => {
      const { id } = hubs[2]
      await hubs[2].wipe()
      await until(
        () =>
          hubs[0].command(['peer', 'delete', id]).then(
            () => true,
            () => false,
          ),
        patienceMs,
        'it is removed',
      )
    }
    const kinds = Object.entries({
      'a site is cut off': () => cut(random.pick(sites).router, random.pick([3_000, 20_000])),
      'a site is killed': () => random.pick(sites).host.kill(),
      'a hub peer is killed': () => random.pick(hubs).kill(),
      'a hub peer is cut off': () => cut(random.pick(hubs).network, random.pick([3_000, 15_000])),
    })
    for (let turn = 0; turn < faults; turn++) {
      const before = counts()
      await until(() => counts().every((now, at) => now > before[at] + 20), patienceMs, `the hub's consumers go on`)
      const [kind, cause] = turn === faults >> 1 ? ['a hub peer loses its disk', loseDisk] : kinds[turn % kinds.length]
      await cause()
      for (const host of [...hubs, ...sites.map(({ host }) => host)]) host.requireProgram()
      process.stdout.write(`${turn + 1}: ${kind}; the hub has ${counts().join(' and ')}\n`)
    }
    writeFileSync(stop, '')
    await sleep(2_000)
    // The judge says what is missing.
    await until(() => traffic.missing.length === 0, patienceMs).catch(() => undefined)
    await sleep(5_000)
    traffic.judge()
    assert.equal(traffic.ledger.violations, [])
    for (const { host } of sites)
      assert.ok([...traffic.stored.orders.values()].some((each) => each.startsWith(host.name)))
    process.stdout.write(`${traffic.ledger.counts.arrived} confirmed messages have arrived\n`)

    for (const { router } of sites) await router.cutOff('wan')
    const isOffline = async () => !(await hubs[0].command(['link', 'list'])).includes('connected')
    await until(isOffline, patienceMs, 'all links are offline')
    for (const hub of hubs) await hub.command(['doctor'])
  }
  if (reason === undefined) tier(name, run, { deadlineMs: 300_000 + faults * 60_000 })
  else tier.skip(name, reason)
}

test.run()
