import { chmodSync, mkdirSync, readdirSync, statSync, symlinkSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import * as assert from 'uvu/assert'
import { limits } from '../../../node/base/limits.ts'
import type { PeerId } from '../../../node/base/types.ts'
import { peerIdOf, signingKeyOf } from '../../../node/base/wire/key.ts'
import { isLoopback } from '../../../node/network/host/address.ts'
import { tagOf } from '../../../node/network/host/discovery.ts'
import { Rendezvous } from '../../../node/network/host/rendezvous.ts'
import { handClock } from '../../helper/clock.ts'
import { suite } from '../../helper/suite.ts'
import { until } from '../../helper/until.ts'
import { ports } from '../friends/member.ts'

const test = suite('host')
const [one, two, three] = [1, 2, 3].map(
  (i) => peerIdOf(signingKeyOf(new Uint8Array(32).fill(i)).publicKey) as PeerId,
) as [PeerId, PeerId, PeerId]

function place(root: string, mesh = 'm', clock = ports.clock) {
  const folder = new Rendezvous(mesh, clock, { root })
  const found: string[] = []
  const onFound = (peer: PeerId, addresses: string[]) => {
    found.push(`${peer} ${addresses.join()}`)
    return false
  }
  const start = (self: { id: PeerId; addresses: string[] }) => folder.start(self, onFound)
  return { discovery: { start, stop: () => folder.stop() }, found }
}

test('peers of one mesh on one machine find each other in the folder, and their files go with them', async ({
  dir,
  use,
}) => {
  const root = join(dir(), 'grapevine')
  const [a, b, other] = [place(root), place(root), place(root, 'another mesh')]
  use(() => other.discovery.stop())
  await other.discovery.start({ id: three, addresses: ['/c'] })
  await a.discovery.start({ id: one, addresses: ['/a'] })
  await b.discovery.start({ id: two, addresses: ['/b'] })
  await until(() => a.found.length > 0 && b.found.length > 0)
  assert.equal([a.found, b.found, other.found], [[`${two} /b`], [`${one} /a`], []])
  const folder = join(root, tagOf('m'))
  assert.is(statSync(folder).mode & 0o777, 0o700)
  await b.discovery.stop()
  assert.equal(readdirSync(folder), [`${one}.json`])
  await a.discovery.stop()
  assert.equal(readdirSync(folder), [])
})

test('a peer with more addresses than others read is found at the first of them', async ({ dir, use }) => {
  const root = join(dir(), 'grapevine')
  const [a, b] = [place(root), place(root)]
  for (const { discovery } of [a, b]) use(() => discovery.stop())
  const addresses = Array.from({ length: limits.addressesPerCardMax + 1 }, (_, i) => `/${i}`)
  await a.discovery.start({ id: one, addresses })
  await b.discovery.start({ id: two, addresses: [] })
  assert.equal(b.found, [`${one} ${addresses.slice(0, -1).join()}`])
})

test('what dead peers and vandals left in the folder is passed over', async ({ dir, use }) => {
  const root = join(dir(), 'grapevine')
  const folder = join(root, tagOf('m'))
  mkdirSync(folder, { recursive: true, mode: 0o700 })
  chmodSync(root, 0o700)
  const write = (name: string, text: string) => writeFileSync(join(folder, name), text)
  write(`${two}.json`, JSON.stringify({ id: two, pid: 2 ** 22 + 1, addresses: ['/dead'] }))
  write(`${three}.json`, JSON.stringify({ id: two, pid: process.pid, addresses: ['/under a wrong name'] }))
  write('x.json', '{ not json')
  write('large.json', ' '.repeat(100_000))
  symlinkSync('/etc/hostname', join(folder, 'link.json'))
  const a = place(root)
  use(() => a.discovery.stop())
  await a.discovery.start({ id: one, addresses: ['/a'] })
  assert.equal(a.found, [])
  assert.not.ok(readdirSync(folder).includes(`${two}.json`), 'the dead one is removed')
  assert.ok(readdirSync(folder).includes(`${one}.json`))
})

test('who comes or begins anew when nothing has changed for long is found as well', async ({ dir, use }) => {
  const root = join(dir(), 'grapevine')
  const clock = handClock()
  const [a, b, again] = [place(root, 'm', clock), place(root), place(root)]
  use(() => a.discovery.stop())
  use(() => again.discovery.stop())
  const foundAfter = async (looks: number) => {
    for (let i = 0; i < looks; i++) {
      clock.pass(limits.rendezvousMs)
      await sleep(5)
    }
    return a.found
  }
  await a.discovery.start({ id: one, addresses: ['/a'] })
  assert.equal(await foundAfter(5), [])
  await b.discovery.start({ id: two, addresses: ['/b'] })
  await until(async () => (await foundAfter(1)).length === 1)
  assert.equal(await foundAfter(5), [`${two} /b`])
  await b.discovery.stop()
  await again.discovery.start({ id: two, addresses: ['/c'] })
  await until(async () => (await foundAfter(1)).length === 2)
  assert.equal(a.found, [`${two} /b`, `${two} /c`])
})

test('what a killed peer left of itself is written anew', async ({ dir, use }) => {
  const root = join(dir(), 'grapevine')
  const [killed, again, other] = [place(root, 'm', handClock()), place(root), place(root)]
  await killed.discovery.start({ id: one, addresses: ['/old'] })
  use(() => again.discovery.stop())
  use(() => other.discovery.stop())
  await again.discovery.start({ id: one, addresses: ['/new'] })
  await other.discovery.start({ id: two, addresses: ['/b'] })
  assert.equal(other.found, [`${one} /new`])
})

test('a folder that others can enter is not used', async ({ dir }) => {
  const root = join(dir(), 'grapevine')
  mkdirSync(root, { mode: 0o700 })
  chmodSync(root, 0o777)
  const a = place(root)
  await a.discovery.start({ id: one, addresses: ['/a'] })
  await a.discovery.stop()
  assert.equal(readdirSync(root), [])
})

test('loopback is known from what others can reach', () => {
  for (const address of ['/ip4/127.0.0.1/tcp/0', '/ip6/::1/tcp/0', '/dns4/localhost/tcp/0'])
    assert.ok(isLoopback(address), address)
  assert.not.ok(isLoopback('/ip4/0.0.0.0/tcp/0'))
})

test.run()
