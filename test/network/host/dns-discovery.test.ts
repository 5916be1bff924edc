import * as assert from 'uvu/assert'
import { isError } from '../../../node/base/errors.ts'
import type { PeerId } from '../../../node/base/types.ts'
import { DnsDiscovery, parseDnsName } from '../../../node/network/host/dns-discovery.ts'
import { TwinError } from '../../../node/network/host/transport.ts'
import { checkPeerOptions } from '../../../node/peer/options.ts'
import { handClock, turns } from '../../helper/clock.ts'
import { suite } from '../../helper/suite.ts'

const test = suite('host/dns-discovery')

test('whoever is at an address of the name is found, also when it comes later, and oneself is not', async () => {
  const clock = handClock()
  const [me, ann, ben, copy] = ['me', 'ann', 'ben', 'copy'] as [PeerId, PeerId, PeerId, PeerId]
  const at: Record<string, PeerId> = {
    '/ip4/10.0.0.1/tcp/4001': me,
    '/ip4/10.0.0.2/tcp/4001': ann,
    '/ip4/10.0.0.4/tcp/4001': copy,
  }
  let addresses: string[] | Error = new Error('no such name')
  const dialled: string[] = []
  const connected: PeerId[] = []
  const host = {
    id: me,
    connected: () => connected,
    async dial(target: string) {
      dialled.push(target)
      const peer = at[target]
      if (peer === undefined) throw new Error('ECONNREFUSED')
      if (peer === me) throw new Error('Can not dial self')
      if (peer === copy) throw new TwinError()
      return peer
    },
  }
  const discovery = new DnsDiscovery({ name: 'peers', port: 4_001 }, host, clock, async (name) => {
    assert.is(name, 'peers')
    if (addresses instanceof Error) throw addresses
    return addresses
  })
  const found: string[] = []
  const alive = new Set<PeerId>()
  await discovery.start({ id: me, addresses: [] }, (peer, where) => {
    found.push(`${peer} ${where}`)
    return alive.has(peer)
  })
  await turns()
  assert.equal(dialled, [], 'the name has no address yet')
  assert.equal(discovery.joins(), [{ address: 'dns:peers', state: 'failing', failure: 'no such name' }])

  addresses = ['10.0.0.1', '10.0.0.2', '10.0.0.3', '10.0.0.4', 'fd00::1']
  clock.pass(5_000)
  await turns()
  assert.equal(found.splice(0), ['ann /ip4/10.0.0.2/tcp/4001'])
  assert.equal(dialled.splice(0).length, 5)
  assert.ok(!dialled.includes('/ip6/fd00::1/tcp/4001'))
  assert.equal(discovery.joins(), [{ address: 'dns:peers', state: 'trying' }])
  connected.push(ann)
  assert.equal(discovery.joins(), [{ address: 'dns:peers', state: 'friend' }])
  at['/ip6/fd00::1/tcp/4001'] = ben
  clock.pass(5_000)
  await turns()
  assert.equal(found.splice(0), ['ben /ip6/fd00::1/tcp/4001'])
  assert.equal(
    dialled.splice(0),
    ['/ip4/10.0.0.3/tcp/4001', '/ip6/fd00::1/tcp/4001'],
    'nor is a friend dialled again, nor oneself or a copy of it',
  )
  connected.length = 0
  clock.pass(5_000)
  await turns()
  assert.equal(found.splice(0).length, 2, 'of who is not connected any more is told again')
  assert.equal(dialled.splice(0), ['/ip4/10.0.0.3/tcp/4001'], 'whether to dial is for others to say')
  alive.add(ann)
  clock.pass(60_000)
  await turns()
  assert.ok(!dialled.includes('/ip4/10.0.0.2/tcp/4001'), 'who lives among others is not dialled by all')
  alive.clear()
  clock.pass(5_000)
  await turns()
  assert.ok(dialled.includes('/ip4/10.0.0.2/tcp/4001'), 'after a while it may be somebody else')
  found.length = 0
  await discovery.stop()
  clock.pass(60_000)
  await turns()
  assert.is(found.length, 0)
})

test('names are read, and what is none is refused', () => {
  assert.equal(parseDnsName('dns:grapevine'), { name: 'grapevine', port: 4_001 })
  assert.equal(parseDnsName('dns:grapevine.queues.svc.cluster.local:4100'), {
    name: 'grapevine.queues.svc.cluster.local',
    port: 4_100,
  })
  for (const wrong of [
    'dns:',
    'dns:a b',
    'dns:-a',
    'dns:a..b',
    'dns:a:0',
    'dns:a:70000',
    'dns:a:b',
    `dns:${'a'.repeat(254)}`,
    'peers',
  ])
    assert.is(parseDnsName(wrong), undefined, wrong)
  assert.equal(checkPeerOptions({ join: ['dns:peers', '/ip4/127.0.0.1/tcp/1'] }).names, [
    { name: 'peers', port: 4_001 },
  ])
  try {
    checkPeerOptions({ join: ['dns:no way'] })
    assert.unreachable()
  } catch (error) {
    assert.ok(isError(error, 'InvalidOption') && error.data.option === 'join')
  }
})

test.run()
