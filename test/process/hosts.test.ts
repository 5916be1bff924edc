/** Peers on machines of their own, which know nothing of each other but the secret of their mesh. */
import { mkdirSync } from 'node:fs'
import { join } from 'node:path'
import * as assert from 'uvu/assert'
import type { FriendStatus } from '../../node/base/types.ts'
import { compileCacheOf } from '../../sim/real/command.ts'
import { linesOf, main } from '../helper/process.ts'
import { suite, type TestTools } from '../helper/suite.ts'
import { until } from '../helper/until.ts'
import { type NetworkHost, Networks, watch, whyNoNetworks } from './network.ts'

const test = suite('process')
/** All of it takes half a minute; a machine that is busy with other things needs longer. */
const deadlineMs = 180_000
const patienceMs = 60_000

/** A peer on a host, with folders of its own: those of one machine find each other there. */
async function peerOn(host: NetworkHost, { use, dir }: TestTools, listen = '/ip4/0.0.0.0/tcp/4001') {
  const root = dir()
  const runtime = join(root, 'run')
  mkdirSync(runtime, { mode: 0o700 })
  const env = { ...process.env, XDG_RUNTIME_DIR: runtime, TMPDIR: root, GRAPEVINE_MESH: 'hosts' }
  const start = (args: string[]) => {
    const command = [process.execPath, main, ...args, '--data', join(root, 'data')]
    const child = host.spawn(command, { env: { ...env, ...compileCacheOf(args[0]) }, stdio: ['pipe', 'pipe', 'pipe'] })
    return watch(use, child)
  }
  const run = async (args: string[], stdin = '') => {
    const { child, ended, said } = start(args)
    child.stdin?.end(stdin)
    assert.is((await ended)[0], 0, `${args.join(' ')}: ${said.errors}`)
    return said.output
  }
  const { said } = start(['up', '--json', '--listen', listen])
  await until(() => said.output.includes('"ready"'), patienceMs, 'a peer is ready')
  return {
    friends: async (): Promise<FriendStatus[]> => JSON.parse(await run(['friends', '--json'])),
    publish: (values: string[]) => run(['pub', 'news', '--confirm', '0'], values.join('\n')),
    read: async (count: number) => linesOf(await run(['sub', 'news', '--from', 'earliest', '--count', String(count)])),
    /** How often it told of this. */
    told: (event: string) => linesOf(said.output).filter((line) => JSON.parse(line).event === event).length,
  }
}

const found = 'three hosts find each other, one is cut off, both sides publish, it comes back, and all have everything'
const joined = 'a host that joins a second network finds who is there'
/** Where nobody gives out addresses, machines take one of 169.254.0.0/16 themselves. */
const pairs = [
  { story: 'hosts that have IPv6 only find each other', listen: '/ip6/::/tcp/4001', ips: ['fd77::1/64', 'fd77::2/64'] },
  {
    story: 'hosts that gave themselves their addresses find each other',
    listen: '/ip4/0.0.0.0/tcp/4001',
    ips: ['169.254.7.1/16', '169.254.7.2/16'],
  },
]
const reason = whyNoNetworks()

if (reason !== undefined)
  for (const name of [found, joined, ...pairs.map(({ story }) => story)]) test.skip(name, reason)
else {
  test(
    found,
    async (tools) => {
      const networks = await Networks.on(tools, ['lan'])
      const hosts = [await networks.host(), await networks.host(), await networks.host()] as const
      const ips = ['10.77.0.1', '10.77.0.2', '10.77.0.3'] as const
      for (const [i, host] of hosts.entries()) await host.join('lan', `${ips[i]}/24`)
      const peers = await Promise.all(hosts.map((host) => peerOn(host, tools)))
      const [left, right, far] = peers as [(typeof peers)[0], (typeof peers)[0], (typeof peers)[0]]
      await until(() => peers.every((peer) => peer.told('friend-joined') >= 2), patienceMs, 'all are friends')

      const friends = await left.friends()
      assert.equal(friends.map(({ addresses }) => addresses[0]?.split('/')[2]).sort(), [ips[1], ips[2]])
      // The first pings go while all three start, and share two processors for that.
      const isNear = async () => (await left.friends()).every(({ rttMs = Number.NaN }) => rttMs < 50)
      await until(isNear, patienceMs, 'round trips are those of the network')

      await left.publish(['together'])
      await hosts[2].cutOff('lan')
      await until(() => far.told('friend-left') >= 2 && left.told('friend-left') > 0, patienceMs, 'both sides notice')
      await Promise.all([left.publish(['here 1']), right.publish(['here 2']), far.publish(['there 1', 'there 2'])])
      await hosts[2].comeBack('lan')
      const all = ['here 1', 'here 2', 'there 1', 'there 2', 'together']
      for (const values of await Promise.all(peers.map((peer) => peer.read(all.length))))
        assert.equal(values.sort(), all)
    },
    { deadlineMs },
  )

  test(
    joined,
    async (tools) => {
      const networks = await Networks.on(tools, ['lan', 'wifi'])
      const [laptop, other] = [await networks.host(), await networks.host()]
      await laptop.join('lan', '10.77.0.1/24')
      await other.join('wifi', '10.78.0.2/24')
      const [here, there] = await Promise.all([peerOn(laptop, tools), peerOn(other, tools)])
      await laptop.join('wifi', '10.78.0.1/24')
      await until(
        () => here.told('friend-joined') > 0 && there.told('friend-joined') > 0,
        patienceMs,
        'they are friends',
      )
    },
    { deadlineMs },
  )

  for (const { story, listen, ips } of pairs) {
    test(
      story,
      async (tools) => {
        const networks = await Networks.on(tools, ['lan'])
        const peers = await Promise.all(
          ips.map(async (ip) => {
            const host = await networks.host()
            await host.join('lan', ip)
            return peerOn(host, tools, listen)
          }),
        )
        await until(() => peers.every((peer) => peer.told('friend-joined') > 0), patienceMs, 'they are friends')
        const [friend] = await (peers[0] as (typeof peers)[0]).friends()
        assert.is(friend?.addresses[0]?.split('/')[2], ips[1]?.split('/')[0])
      },
      { deadlineMs },
    )
  }
}

test.run()
