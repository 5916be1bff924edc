/** Hosts on loopback, for the tests of our patches to libp2p. */
import { createHost, type Host } from '../../../node/network/host/host.ts'
import { systemClock, systemRandom } from '../../../node/network/host/system.ts'
import { systemNetwork } from '../../../node/network/host/system-network.ts'
import { systemWideArea } from '../../../node/network/host/wide/system.ts'
import type { TestTools } from '../../helper/suite.ts'

export async function loopbackHost(use: TestTools['use'], { ports = {}, ...options } = {}): Promise<Host> {
  const host = await createHost({
    seed: systemRandom.bytes(32),
    listen: ['/ip4/127.0.0.1/tcp/0'],
    mesh: 'test mesh',
    ports: { clock: systemClock, random: systemRandom, network: systemNetwork, wideArea: systemWideArea, ...ports },
    onRefused: () => undefined,
    ...options,
  })
  return use(host)
}
