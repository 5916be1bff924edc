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
import { TrafficLedger } from './queue-traffic.ts'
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

async function run(tools, turns: number): Promise<void> {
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
    const serves = ['--serve', `amqp=${front}:5672,sqs=${front}:9324`, '--users', users]
    await host.up([...joins, ...serves, ...overTls, '--no-discovery', '--expect-peers', '3'])
    return {
      host,
      network,
      place: { amqp: `amqps://shop:password@${front}:5672`, sqs: `https://shop:password@${front}:9324` },
    }
  })
  const servers = await Promise.all(started)
  const office = await networks.host()
  await office.join('office', '10.78.0.9/24')
  const [clients, ledger] = [new Host('clients', office, tools), new TrafficLedger()]
  const places = JSON.stringify(servers.map(({ place }) => place))
  clients.run([process.execPath, join(import.meta.dirname, 'queue-traffic.ts'), places], ledger.add)
  tools.use(() => process.stdout.write(`${[...ledger.failures].join('\n')}\n`))
  await reach([clients], ledger.sendsMore(), 'the clients send')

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

for (const turns of [1, turnsMax])
  if (reason !== undefined) test.skip(name, reason)
  else test(`${name} (faults: ${turns})`, (tools) => run(tools, turns), { deadlineMs: 60_000 * turnsMax })

test.run()
