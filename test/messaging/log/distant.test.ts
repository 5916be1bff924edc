/** Elections and failovers of a log whose voters are far apart, in virtual time and with 2 % packet loss. */
import * as assert from 'uvu/assert'
import { on, withMesh } from '../../cluster/claim/mesh.ts'
import { suite } from '../../helper/suite.ts'
import { play } from './distant.ts'

const test = suite('log')
const patient = { deadlineMs: 120_000 }

/** Checks the number of elections, and that every append succeeds within `waitMsMax`. */
async function expect(played: ReturnType<typeof play>, expected: { elections: number; waitMsMax: number }) {
  const { elections, failed, waitsMs } = await played
  assert.equal({ elections, failed }, { elections: expected.elections, failed: 0 })
  assert.ok(Math.max(...waitsMs) < expected.waitMsMax, `appends waited ${waitsMs.join(', ')} ms`)
}

test(
  'a round trip of 200 ms causes no election under load',
  () => expect(play('steady', 200, 1), { elections: 0, waitMsMax: 5_000 }),
  patient,
)

test(
  'a reset of all connections causes no election at 600 ms, and every writer resends its records',
  async () => {
    for (const seed of [3, 4]) await expect(play('reset', 600, seed), { elections: 0, waitMsMax: 12_000 })
  },
  patient,
)

test(
  'a killed leader is replaced within five seconds at 200 ms',
  () => expect(play('killed', 200, 1), { elections: 1, waitMsMax: 5_000 }),
  patient,
)

test(
  'a killed leader is replaced in one election at 800 ms, and no append fails',
  () => expect(play('killed', 800, 3), { elections: 1, waitMsMax: 14_000 }),
  patient,
)

test(
  'hanging up on a silent leader does not delay its replacement',
  () => expect(play('power', 600, 3), { elections: 1, waitMsMax: 16_000 }),
  patient,
)

test(
  'a writer without a replica finds the next leader while its only append is unanswered',
  () =>
    withMesh(3, async ({ world, hosts, add, until }) => {
      const guest = await add({ role: 'guest' })
      const stateOf = async () => (await on(guest, (peer) => peer.log('ledger').status())).state[0]
      const append = () => on(guest, (peer) => peer.log('ledger').append('entry'))
      await on(hosts[0], (peer) => peer.log('ledger').create())
      await append()
      await until(async () => (await stateOf()).voters.length === 3)
      await world.sleep(15_000)
      const { leader } = await stateOf()
      const begun = world.time.now()
      hosts.find(({ peer }) => peer.id === leader).crash('killed')
      await append()
      assert.ok(world.time.now() - begun < 3_000, `the append waited ${world.time.now() - begun} ms`)
    }),
  patient,
)

test.run()
