/** Rotations and invites with whole peers on loopback TCP. */
import * as assert from 'uvu/assert'
import { findingsOf } from '../../../node/base/diagnosis/diagnosis.ts'
import { createPeer, encodeInvite, type Peer, type PeerOptions } from '../../../node/index.ts'
import { acquainted, addressesOf, codeOf, eventsOf, friendly, meshOf, peerOf } from '../../helper/mesh.ts'
import { suite, type TestTools } from '../../helper/suite.ts'
import { until } from '../../helper/until.ts'

const test = suite('secret')
const mesh = 'the founding secret'

const generationOf = async (peer: Peer) => (await peer.secret.status()).generation
const friendIdsOf = async (peer: Peer) => (await peer.friends()).map(({ id }) => id)
const reasonOf = (act: Promise<unknown>) => act.then(String, (error) => `${error.code} ${error.data?.reason}`)

async function isRefused(peer: Peer): Promise<void> {
  const fails = async () => (await peer.status()).joins.some(({ failure }) => /cluster secret/.test(failure ?? ''))
  await until(fails, 10_000, 'a refusal')
  assert.equal(await friendIdsOf(peer), [])
}

/**
 * Starts a member with a data directory. `restart` starts it again with the same options, unless others are given.
 * The member first fetches the registry: a peer that stops before that remembers no other member.
 */
async function memberOf({ use, dir }: TestTools, options: PeerOptions) {
  const all = { mesh, data: dir(), ...options }
  const peer = await peerOf(use, all)
  assert.ok(await peer.isCaughtUp(20_000), 'the member has caught up')
  return { peer, restart: (more: PeerOptions = {}) => peerOf(use, { ...all, ...more }) }
}

test('a rotation keeps the connections of the kept peers, and locks out the old secret', async ({ use }) => {
  const [a, b, lost] = await meshOf(use, 3, { mesh })
  const join = await addressesOf(a)
  const guest = await peerOf(use, { mesh, join, role: 'guest' })
  await acquainted([a, b, lost, guest])
  await friendly(a, 3)
  const events = eventsOf(a)
  const partingsOf = ({ id }: Peer) => events.filter(({ type, peer }) => type === 'friend-left' && peer === id)
  const ticket = await a.secret.invite()
  assert.equal(await a.secret.status(), { generation: 0 })

  const { generation, secret, peers } = await b.secret.rotate({ without: [lost.id] })
  assert.equal(Object.fromEntries(peers.map(({ id, state }) => [id, state])), {
    [a.id]: 'rotated',
    [b.id]: 'rotated',
    [guest.id]: 'rotated',
    [lost.id]: 'excluded',
  })
  assert.equal([generation, await a.secret.status()], [1, { generation, secret }])
  assert.ok((await friendIdsOf(a)).includes(b.id), 'the kept peer is connected')
  await isRefused(lost)
  await until(() => partingsOf(lost).length > 0, 10_000, 'the excluded peer has left')
  assert.equal(partingsOf(b), [])
  assert.is(await generationOf(lost), 0)
  await isRefused(await peerOf(use, { mesh, join }))
  await isRefused(await peerOf(use, { join: [encodeInvite({ addresses: join, secret: mesh })] }))
  assert.is(await reasonOf(peerOf(use, { join: [ticket.invite] })), 'InviteRefused unknown')

  const late = await peerOf(use, { mesh: secret, join })
  await friendly(late)
  assert.ok((await late.topic('news').publish(1, { confirm: 1 })).copies >= 1)
})

test('a member that missed two rotations gets the secret from a peer that joined after them', async (tools) => {
  const a = await peerOf(tools.use, { mesh, data: tools.dir() })
  const join = await addressesOf(a)
  const away = await memberOf(tools, { join })
  await until(async () => (await a.peers()).length === 2)
  await away.peer.close()
  await a.secret.rotate()
  const { secret, peers } = await a.secret.rotate()
  assert.is(peers.find(({ id }) => id === away.peer.id)?.state, 'pending')
  const late = await peerOf(tools.use, { mesh: secret, join })
  await friendly(late)
  await a.close()
  const back = await away.restart({ join: await addressesOf(late) })
  await friendly(back)
  assert.equal(await back.secret.status(), { generation: 2, secret })
})

test('a new key with the old secret gains nothing from a member that was out of date', async (tools) => {
  const a = await memberOf(tools, {})
  const away = await memberOf(tools, { join: await addressesOf(a.peer) })
  await until(async () => (await a.peer.peers()).length === 2)
  await away.peer.close()
  await a.peer.secret.rotate()
  await a.peer.close()

  // The member returns while the rest of the cluster is down, and registers the stranger as a member.
  const back = await away.restart({ join: [] })
  const stranger = await memberOf(tools, { join: await addressesOf(back) })
  const { invite } = await back.secret.invite()
  await until(async () => (await back.peers()).length === 3)
  const again = await a.restart({ join: await addressesOf(back) })
  await until(async () => (await generationOf(back)) === 1)
  await isRefused(stranger.peer)
  assert.is(await reasonOf(peerOf(tools.use, { join: [invite] })), 'InviteRefused unknown')

  // The next rotation lists the stranger, but asks it for a secret that it never had.
  await stranger.peer.close()
  await until(async () => (await again.peers()).length === 3)
  const { peers } = await again.secret.rotate()
  assert.is(peers.find(({ id }) => id === stranger.peer.id)?.state, 'pending')
  await isRefused(await stranger.restart({ join: await addressesOf(again) }))
})

test('a secret that an excluded peer creates does not spread, and a stranded member can be brought back', async (tools) => {
  const a = await memberOf(tools, {})
  const lost = await memberOf(tools, { join: await addressesOf(a.peer) })
  await acquainted([lost.peer, a.peer])
  // Each side of a split founds its own council, because the other side has shut down cleanly.
  await lost.peer.close()
  await until(async () => (await a.peer.peers()).some(({ state }) => state === 'stopped'))
  const { secret } = await a.peer.secret.rotate({ without: [lost.peer.id] })
  const forked = await lost.restart({ join: [] })
  await forked.removePeer(a.peer.id, { force: true })
  await forked.secret.rotate()
  await forked.secret.rotate()
  await forked.close()
  const [address] = await addressesOf(a.peer)
  const refused = await lost.restart({ join: [address.split('/p2p/')[0]] })
  await isRefused(refused)
  assert.equal(await a.peer.secret.status(), { generation: 1, secret })
  await refused.close()
  assert.equal(await (await lost.restart({ mesh: secret })).secret.status(), { generation: 1, secret })
})

test('rotations that start on several peers at once end with one secret', async ({ use }) => {
  const peers = await meshOf(use, 3, { mesh })
  await acquainted(peers)
  const rotations = await Promise.all([...peers, peers[0]].map((peer) => peer.secret.rotate()))
  assert.equal(rotations.map(({ generation }) => generation).sort(), [1, 2, 3, 4])
  const { secret } = rotations.find(({ generation }) => generation === 4)
  for (const peer of peers) assert.equal(await peer.secret.status(), { generation: 4, secret })
})

test('an invite for one use admits one of several peers, which can restart with the same invite', async (tools) => {
  const { use, dir } = tools
  const issuer = await memberOf(tools, {})
  const { invite } = await issuer.peer.secret.invite({ once: true })
  assert.not.match(Buffer.from(invite.slice(4), 'base64url').toString(), mesh)
  const folders = [dir(), dir(), dir()]
  const start = (data: string) => peerOf(use, { data, join: [invite] })
  const results = await Promise.allSettled(folders.map(start))
  const outcomes = results.map((each) => (each.status === 'fulfilled' ? 'joined' : each.reason.data.reason))
  assert.equal(outcomes.toSorted(), ['joined', 'used', 'used'])
  const { value: joined } = results.find(({ status }) => status === 'fulfilled')
  await friendly(joined)
  assert.is((await joined.status()).mesh, 'secret')

  const listen = (await addressesOf(issuer.peer)).map((address) => address.split('/p2p/')[0])
  await Promise.all([joined.close(), issuer.peer.close()])
  assert.is(await reasonOf(start(dir())), 'InviteRefused unreachable')
  assert.match((await start(dir()).catch((error) => error)).message, /\(.*(refused|ECONNREFUSED).*\)/i)
  const again = await start(folders[outcomes.indexOf('joined')])
  await issuer.restart({ listen })
  await friendly(again)
  assert.is(await reasonOf(start(dir())), 'InviteRefused used')
})

test('an invite admits any number of peers until it expires, but no directory of another cluster', async (tools) => {
  const { use } = tools
  const issuer = await peerOf(use, { mesh })
  await issuer.secret.rotate()
  const [long, short] = [await issuer.secret.invite(), await issuer.secret.invite({ expiresMs: 1 })]
  for (const given of [{}, { mesh }]) await friendly(await peerOf(use, { ...given, join: [long.invite] }))
  assert.is(await reasonOf(peerOf(use, { join: [short.invite] })), 'InviteRefused expired')
  assert.is(await codeOf(peerOf(use, { mesh: 'another', join: [long.invite] })), 'InvalidOption')

  const other = await memberOf(tools, { mesh: 'another' })
  await other.peer.topic('news').publish(1)
  await other.peer.close()
  assert.is(await codeOf(other.restart({ mesh: undefined, join: [long.invite] })), 'MeshChanged')
  await friendly(await other.restart({ mesh: undefined, join: [long.invite], changeMesh: true }))
})

test('wrong calls and incomplete secrets are refused', async ({ use }) => {
  const [open, peer] = [await peerOf(use, { open: true }), await peerOf(use, { mesh })]
  assert.is(await reasonOf(open.secret.rotate()), 'RotationRefused open')
  assert.is(await reasonOf(open.secret.invite()), 'InviteRefused open')
  for (const options of [{ without: ['nobody'] }, { without: [peer.id] }, { except: [] }])
    assert.is(await codeOf(peer.secret.rotate(options)), 'InvalidOption')
  assert.is(await codeOf(peer.secret.invite({ expiresMs: 0 })), 'InvalidOption')
  const [{ secret }, { invite }] = [await peer.secret.rotate(), await peer.secret.invite()]
  for (const options of [{ mesh: secret.slice(0, -1) }, { join: [invite.slice(0, -9)] }, { join: [invite, invite] }])
    assert.is(await codeOf(createPeer(options)), 'InvalidOption')
})

test('the members and the doctor name a peer that a rotation has excluded', async (tools) => {
  const { peer: shop } = await memberOf(tools, {})
  const { peer: laptop } = await memberOf(tools, { join: await addressesOf(shop), name: 'laptop' })
  await acquainted([shop, laptop])
  assert.is((await shop.secret.rotate({ without: ['typo'] }).catch((error) => error)).data.option, 'without')
  await shop.secret.rotate({ without: ['laptop'] })
  const [finding, ...others] = findingsOf({ members: await shop.peers(), at: 0 })
  assert.match(finding.says, /^Peer laptop .* locks it out/)
  assert.equal(others, [])
})

for (const isRemoved of [false, true])
  test(`a peer that nobody can dial joins the successor of its ${isRemoved ? 'removed' : 'lost'} inviter`, async (tools) => {
    const { peer: old } = await memberOf(tools, {})
    const { invite, addresses } = await old.secret.invite({ once: true })
    const site = await peerOf(tools.use, { join: [invite], listen: [], data: tools.dir() })
    await acquainted([old, site])
    await old.close()
    if (isRemoved) await site.removePeer(old.id, { force: true })
    const { peer: rebuilt } = await memberOf(tools, { listen: [addresses[0].split('/p2p/')[0]] })
    await until(async () => (await friendIdsOf(site)).includes(rebuilt.id), 20_000, 'the site has joined')
  })

test.run()
