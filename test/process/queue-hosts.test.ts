/** Quorum and FIFO queues on three hosts that fail in turn. The clients have a network of their own. */
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import * as assert from 'uvu/assert'
import { Host } from '../../sim/real/hosts/host.ts'
import { whyNoRouters, withNft } from '../../sim/real/hosts/internet.ts'
import { overTls } from '../client/kafka/cluster.ts'
import { suite } from '../helper/suite.ts'
import { Networks } from './network.ts'
import { causeOutages, outageMsMax, outages } from './outages.ts'
import { TrafficLedger } from './queue-traffic.ts'
import { RoutingLedger } from './routing-traffic.ts'
import { addresses, reach } from './three-hosts.ts'

const test = suite('process')
const name = 'quorum and FIFO queues lose nothing and keep their order on three hosts that fail in turn'
const reason = whyNoRouters()
const turnsMax = process.env.GRAPEVINE_SOAK ? 60 : 6

/** Each takes the host, its network, the length of an outage, and another host. */
const faults = {
  killed: (host) => host.kill(),
  stopped: (host) => host.kill('SIGTERM'),
  paused: (host, _, ms) => host.pause(ms),
  'cut off': async (host, _, ms) => {
    await host.cutOff()
    await sleep(ms)
    await host.comeBack()
  },
  'behind a firewall that rejects': async (_, network, ms) => {
    const chain = 'type filter hook input priority 0; iifname lan meta l4proto tcp reject with tcp reset;'
    await network.run(withNft(`nft 'add table ip cut { chain in { ${chain} }; }'`))
    await sleep(ms)
    await network.run(withNft('nft delete table ip cut'))
  },
  wiped: async (host, _network, _ms, other) => {
    const { id } = host
    await host.wipe()
    await other.command(['peer', 'delete', id])
  },
}

/** Starts the peers with these options of `grapevine up`, and the clients of the queues. */
async function start(tools, options: string[]) {
  const networks = await Networks.on(tools, ['lan', 'office'])
  const users = join(tools.dir(), 'users')
  writeFileSync(users, 'shop:password\n', { mode: 0o600 })
  const started = addresses.map(async (address, at) => {
    const [network, front] = [await networks.host(), `10.78.0.${at + 1}`]
    await network.join('lan', `${address}/24`)
    await network.join('office', `${front}/32`)
    await network.run('ip route add 10.78.0.9 dev office')
    const host = new Host(`host${at + 1}`, network, tools)
    const joins = addresses.flatMap((each) => ['--join', `/ip4/${each}/tcp/4001`])
    const serves = ['--serve', `amqp=${front}:5672,sqs=${front}:9324,rabbitmq-api=${front}:15672`, '--users', users]
    await host.up([...joins, ...serves, ...overTls, '--no-discovery', ...options])
    const login = `shop:password@${front}`
    const place = { amqp: `amqps://${login}:5672`, sqs: `https://${login}:9324`, api: `https://${login}:15672` }
    return { host, network, address, place }
  })
  const servers = await Promise.all(started)
  const office = await networks.host()
  await office.join('office', '10.78.0.9/24')
  const [clients, ledger] = [new Host('clients', office, tools), new TrafficLedger()]
  const places = JSON.stringify(servers.map(({ place }) => place))
  clients.run([process.execPath, join(import.meta.dirname, 'queue-traffic.ts'), places], ledger.add)
  tools.use(() => process.stdout.write(`${[...ledger.failures].join('\n')}\n`))
  await reach([clients], ledger.sendsMore(), 'the clients send')
  return { servers, clients, ledger, places }
}

async function run(tools, turns: number): Promise<void> {
  const { servers, clients, ledger } = await start(tools, ['--expect-peers', '3'])
  for (let turn = 0; turn < turns; turn++) {
    const round = Math.floor(turn / 6)
    const [[kind, cause], { host, network }] = [Object.entries(faults)[turn % 6], servers[(turn + round) % 3]]
    await cause(host, network, round % 4 === 1 ? 22_000 : 7_000, servers[(turn + round + 1) % 3].host)
    await reach([clients], ledger.sendsMore(), `the clients send after ${host.name} was ${kind}`)
    process.stdout.write(`${turn + 1}: ${host.name} ${kind}, ${ledger.confirmed.size} confirmed\n`)
  }
  await servers[0].host.whileStopped(() =>
    servers[1].host.whileStopped(async () => {
      // Each sender of the last host can still have one confirmation on its way.
      const before = new Set(ledger.confirmed)
      await sleep(process.env.GRAPEVINE_SOAK ? 25_000 : 5_000)
      const late = Map.groupBy(ledger.confirmed.difference(before), (id) => id.replace(/\d+$/, ''))
      assert.equal(
        [...late.values()].filter(({ length }) => length > 1),
        [],
        'one host of three confirms nothing',
      )
    }),
  )
  await reach([clients], ledger.sendsMore(), 'the clients send after two hosts were stopped')
  await reach([clients], ledger.receivesAll(), 'all confirmed messages arrive')
  assert.equal(ledger.wrong, [])
}

async function runWithChanges(tools, count: number): Promise<void> {
  const { servers, clients, ledger, places } = await start(tools, ['--production'])
  const routing = new RoutingLedger()
  clients.run([process.execPath, join(import.meta.dirname, 'routing-traffic.ts'), places], routing.add)
  await reach([clients], () => routing.hasAllKinds, 'the clients change all kinds of rules')
  await causeOutages(servers, count, {
    progressOf: (host) => ledger.progressOf(servers.findIndex((server) => server.host === host)),
    reach: (condition, what) => reach([clients], condition, what),
  })
  const missing = routing.missing()
  // The missing messages explain a timeout better than the timeout's own message.
  await reach([clients], () => missing().length === 0, 'all routed messages arrive').finally(() =>
    assert.equal(missing(), []),
  )
  await reach([clients], ledger.receivesAll(), 'all confirmed messages arrive')
  process.stdout.write(`${ledger.confirmed.size} confirmed, ${routing}\n`)
  assert.equal([...ledger.wrong, ...routing.forbidden], [])
}

const changes = 'with production, messages follow the bindings and permissions that change during pauses and cuts'
const count = outages || 4
if (reason !== undefined) test.skip(changes, reason)
else test(changes, (tools) => runWithChanges(tools, count), { deadlineMs: 300_000 + count * outageMsMax })

for (const turns of outages > 0 ? [] : [1, turnsMax])
  if (reason !== undefined) test.skip(name, reason)
  else test(`${name} (faults: ${turns})`, (tools) => run(tools, turns), { deadlineMs: 60_000 * turnsMax })

test.run()
