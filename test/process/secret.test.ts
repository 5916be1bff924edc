/** A rotation of the cluster secret with real processes, through the commands. */
import * as assert from 'uvu/assert'
import { Neighbourhood, ok, type PeerProcess } from '../helper/process.ts'
import { suite } from '../helper/suite.ts'
import { until } from '../helper/until.ts'

const test = suite('process secret')
const old = ['--mesh', 'the old secret']
const printed = async (peer: PeerProcess, line: string) =>
  (await ok(peer.run(line.split(' ')))).stdout.toString().trim()

async function isRefused({ client }: PeerProcess): Promise<void> {
  const fails = async () => (await client.status()).joins.some(({ failure }) => /cluster secret/.test(failure ?? ''))
  await until(fails, 20_000, 'a refusal')
  assert.equal([await client.friends(), await client.secret.status()], [[], { generation: 0 }])
}

test(
  'a removed peer is locked out, while crashed and absent members return with their old command lines',
  async (tools) => {
    const here = new Neighbourhood(tools)
    const up = (name: string, args: string[]) => here.up(name, ['--no-discovery', '--name', name, ...args])
    const a = await up('a', old)
    const joinA = [...old, '--join', a.addresses[0]]
    const once = ['--join', await printed(a, 'invite --once')]
    const [b, c, away, laptop] = await Promise.all([
      up('b', joinA),
      up('c', once),
      up('away', joinA),
      up('laptop', joinA),
    ])
    await until(async () => (await a.client.peers()).length === 5, 30_000, 'five members')
    await a.client.topic('news').publish('before')
    await Promise.all([away.kill(), laptop.kill()])
    const absent = async () => (await a.client.peers()).filter(({ state }) => state === 'absent').length === 2
    await until(absent, 30_000, 'two absent members')
    await printed(a, 'peer delete laptop --force')

    const { peers, secret } = JSON.parse(await printed(a, 'secret rotate --json'))
    const states = Object.fromEntries(peers.map(({ name, state }) => [name, state]))
    assert.equal(states, { a: 'rotated', b: 'rotated', c: 'rotated', away: 'pending' })
    await Promise.all([a.kill(), b.kill(), c.kill()])

    // The first peer restarts alone, so it can have the new secret only from its disk.
    const first = await up('b', joinA)
    assert.is(await printed(first, 'secret show'), secret)
    const join = ['--join', first.addresses[0]]
    const [lost, ...members] = await Promise.all([
      up('laptop', [...old, ...join]),
      up('away', [...old, ...join]),
      up('c', [...once, ...join]),
      printed(first, 'invite').then((invite) => up('new', ['--join', invite])),
    ])
    await isRefused(lost)
    for (const { client } of members) {
      await until(async () => (await client.friends()).length > 0, 20_000, 'a connection')
      assert.equal(await client.secret.status(), { generation: 1, secret })
    }
    await members[0].client.topic('news').publish('after')
    const values = await printed(members[2], 'sub news --from earliest --count 2')
    assert.equal(values.replaceAll('"', '').split('\n').sort(), ['after', 'before'])
  },
  { deadlineMs: 120_000 },
)

test.run()
