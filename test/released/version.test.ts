/** Peers of different protocol versions refuse each other, whichever of them dials. */
import { join } from 'node:path'
import { pathToFileURL } from 'node:url'
import * as assert from 'uvu/assert'
import { findingsOf } from '../../node/base/diagnosis/diagnosis.ts'
import type { Peer, PeerOptions } from '../../node/index.ts'
import { addressesOf, peerOf } from '../helper/mesh.ts'
import { suite, type TestTools } from '../helper/suite.ts'
import { until } from '../helper/until.ts'
import { lastRelease, releasedCheckout } from './checkout.ts'

const test = suite('protocol version')
const mesh = 'one secret for both releases'
const checkout = releasedCheckout(lastRelease)

async function releasedPeer(path: string, { use, dir }: TestTools, options: PeerOptions = {}): Promise<Peer> {
  const { createPeer } = await import(pathToFileURL(join(path, 'node/index.ts')).href)
  return use(await createPeer({ data: dir(), mesh, discover: false, listen: ['/ip4/127.0.0.1/tcp/0'], ...options }))
}

async function untilFinding(peer: Peer, cause: string): Promise<void> {
  const causes = async () => findingsOf({ status: await peer.status(), at: Date.now() }).map((each) => each.cause)
  await until(async () => (await causes()).includes(cause), 20_000, `the finding ${cause}`)
}

async function assertApart(...peers: Peer[]): Promise<void> {
  for (const peer of peers) {
    const { friends, peersKnown } = await peer.status()
    assert.equal([friends, peersKnown], [0, 0])
  }
}

if ('missing' in checkout) test.skip('peers of different releases refuse each other', checkout.missing)
else {
  test('a peer refuses to join a peer of the last release, and says why', async (tools) => {
    const old = await releasedPeer(checkout.path, tools)
    const peer = await peerOf(tools.use, { data: tools.dir(), mesh, join: await addressesOf(old) })
    await untilFinding(peer, 'join-other-version')
    assert.match((await peer.status()).joins[0]?.failure ?? '', /another release.*stop all peers/)
    await assertApart(old, peer)
  })

  test('a peer refuses a peer of the last release that dials it, and says why', async (tools) => {
    const peer = await peerOf(tools.use, { data: tools.dir(), mesh })
    const old = await releasedPeer(checkout.path, tools, { join: await addressesOf(peer) })
    await untilFinding(peer, 'other-protocol-version')
    await assertApart(old, peer)
  })
}

test.run()
