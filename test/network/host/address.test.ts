import { multiaddr } from '@multiformats/multiaddr'
import * as assert from 'uvu/assert'
import type { PeerId } from '../../../node/base/types.ts'
import { connectedFirst } from '../../../node/network/host/address.ts'
import { suite } from '../../helper/suite.ts'

const test = suite('host/address')
const peer = '12D3KooWFvWSRESgNV4WPFVQtSwkpH1jtLazdbJjwRW9vcA66PYs' as PeerId
const at = (ip: string, port: number) => `/ip4/${ip}/tcp/${port}/p2p/${peer}`

test('of the addresses of a peer the one that it is connected by comes first', () => {
  const addresses = [at('127.0.0.1', 4_001), at('192.0.2.7', 4_001), at('192.0.2.7', 4_002)]
  const firstOf = (remote: string) => connectedFirst(peer, multiaddr(remote), addresses)
  assert.equal(firstOf('/ip4/192.0.2.7/tcp/4002'), [at('192.0.2.7', 4_002), ...addresses.slice(0, 2)])
  assert.is(firstOf(at('192.0.2.7', 4_002))[0], at('192.0.2.7', 4_002))
  // It dialled us: from any port.
  assert.is(firstOf('/ip4/192.0.2.7/tcp/50123')[0], at('192.0.2.7', 4_001))
  assert.equal(firstOf('/ip4/192.0.2.9/tcp/50123'), [at('192.0.2.9', 50_123), ...addresses])
  assert.is(
    connectedFirst(peer, multiaddr('/ip6/2001:db8::1/tcp/4001'), [])[0],
    `/ip6/2001:db8::1/tcp/4001/p2p/${peer}`,
  )
})

test.run()
