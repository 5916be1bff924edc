/** A log with one voter in a simulated cluster of three zones. The voter needs a witness in another zone. */
import * as assert from 'uvu/assert'
import { cutOff, on, withMesh } from '../../cluster/claim/mesh.ts'
import { suite } from '../../helper/suite.ts'

const test = suite('witness')
const patient = { deadlineMs: 120_000 }

const append = (host, value, timeoutMs = 30_000) => on(host, (peer) => peer.log('ledger').append(value, { timeoutMs }))
const codeOf = (promise) =>
  promise.then(
    () => 'confirmed',
    ({ code }) => code,
  )

/** Returns a list that grows with the values that a reader on the peer receives. */
function read(host) {
  const values = []
  on(host, async (peer) => {
    for await (const { value } of peer.log('ledger').read({ from: 'earliest' })) values.push(value)
  }).catch(() => undefined)
  return values
}

/** The voter cannot reach the third zone, so the log keeps one voter. The log has the confirmed record `first`. */
function withSoleVoter(story) {
  const begin = async (mesh) => {
    const { world, hosts, add } = mesh
    const [voter] = hosts
    await on(voter, (peer) => peer.log('ledger').create())
    const standby = await add({ zone: 'a' })
    const heal = () => world.network.setCut((...ends) => ends.includes(voter.name) && ends.includes('far'))
    heal()
    await add({ name: 'far', zone: 'c', join: [standby] })
    await world.sleep(5_000)
    assert.is((await append(voter, 'first')).offset, 0)
    await story({ ...mesh, voter, standby, heal })
  }
  return withMesh(1, begin, { options: { zone: 'b' } })
}

async function restartWithUnconfirmedRecord(world, voter) {
  cutOff(world, voter)
  assert.is(await codeOf(append(voter, 'alone')), 'ConfirmTimeout')
  voter.crash('power')
  await voter.start()
}

test(
  'a sole voter commits nothing while it is cut off',
  () =>
    withSoleVoter(async ({ world, voter, heal }) => {
      cutOff(world, voter)
      assert.is(await codeOf(append(voter, 'alone')), 'ConfirmTimeout')
      heal()
      assert.is((await append(voter, 'back')).offset, 2)
    }),
  patient,
)

test(
  'a sole voter that restarts while it is cut off shows readers only the records that a witness has',
  () =>
    withSoleVoter(async ({ world, voter, heal, until }) => {
      await restartWithUnconfirmedRecord(world, voter)
      const values = read(voter)
      await world.sleep(60_000)
      assert.equal(values, ['first'])
      heal()
      await until(() => values.length === 2, 60_000)
      assert.equal(values, ['first', 'alone'])
    }),
  patient,
)

test(
  'a restarted sole voter finds a witness that has no replica yet',
  () =>
    withSoleVoter(async ({ world, voter, standby, add }) => {
      await restartWithUnconfirmedRecord(world, voter)
      standby.crash('power')
      world.network.setCut((...ends) => ends.includes(voter.name) && ends.includes('far'))
      await add({ zone: 'a', join: [voter] })
      assert.is((await append(voter, 'back', 60_000)).offset, 2)
    }),
  patient,
)

test(
  'a recovered log can be read in the last zone, and takes appends when the peers of the lost zones are removed',
  () =>
    withMesh(
      1,
      async ({ world, hosts: [last], add, until }) => {
        const lost = [await add({ zone: 'b' }), await add({ zone: 'c' })]
        await world.sleep(3_000)
        await on(last, (peer) => peer.log('ledger').create())
        await append(last, 'first')
        await world.sleep(3_000)
        const ids = lost.map(({ peer }) => peer.id)
        for (const host of lost) host.crash('power')
        await world.sleep(45_000)
        await on(last, (peer) => peer.log('ledger').recover())
        const values = read(last)
        await until(() => values.includes('first'))
        for (const id of ids) await on(last, (peer) => peer.removePeer(id, { force: true }))
        assert.is((await append(last, 'second')).offset, 1)
      },
      { options: { zone: 'a' } },
    ),
  patient,
)

test.run()
