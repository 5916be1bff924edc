/** Peers of both releases join a cluster that has a secret, and a rotation does not cut them off unasked. */
import * as assert from 'uvu/assert'
import { encodeInvite } from '../../node/index.ts'
import { Neighbourhood } from '../../sim/real/chaos/neighbourhood.ts'
import { addressesOf, peerOf } from '../helper/mesh.ts'
import { suite, type TestTools } from '../helper/suite.ts'
import { until } from '../helper/until.ts'
import { releasedCheckout } from './checkout.ts'

const test = suite('released secret')

async function check(path: string, tools: TestTools): Promise<void> {
  const peer = await peerOf(tools.use, { mesh: 'a secret' })
  const invite = encodeInvite({ addresses: await addressesOf(peer), secret: 'a secret' })
  const here = new Neighbourhood(tools, `${path}/cli/main.ts`)
  here.start(['up', '--data', here.folderOf('old'), '--no-discovery', '--join', invite])
  const old = await until(async () => (await peer.peers()).find(({ id }) => id !== peer.id), 40_000, 'the old peer')
  const refusal = await peer.secret.rotate().catch((error) => error)
  assert.equal(refusal.data, { reason: 'old-version', peers: [old.id] })
  await peer.secret.rotate({ without: [old.id] })
  await until(async () => (await peer.friends()).length === 0, 20_000, 'the old peer to be gone')
}

for (const release of ['a641435', '98695bed'] as const) {
  const name = `a peer of ${release} joins with a plain invite, and prevents a rotation unless it is left out`
  const checkout = releasedCheckout(release)
  if ('missing' in checkout) test.skip(name, checkout.missing)
  else test(name, (tools) => check(checkout.path, tools), { deadlineMs: 120_000 })
}

test.run()
