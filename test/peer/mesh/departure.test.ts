import { setImmediate as turn } from 'node:timers/promises'
import * as assert from 'uvu/assert'
import { GrapevineError } from '../../../node/base/errors.ts'
import { Departure } from '../../../node/peer/mesh/departure.ts'
import { handClock } from '../../helper/clock.ts'
import { suite } from '../../helper/suite.ts'

const test = suite('departure')

test('a peer completes its removal although its disk is too full to save a cursor', async () => {
  const states = ['begun']
  new Departure({
    clock: handClock(),
    calls: { serve() {} },
    members: { entries: { removalOf: () => states.at(-1), setRemoval: async (_peer, state) => states.push(state) } },
    presence: { announceLeaving() {} },
    placement: { held: () => [] },
    votes: () => 0,
    drain: () => Promise.reject(new GrapevineError('StorageFull', 'the disk is full', { path: 'state' })),
  }).look()
  await turn()
  assert.equal(states, ['begun', 'done'])
})

test.run()
