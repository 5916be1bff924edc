import * as assert from 'uvu/assert'
import { limits } from '../../../node/base/limits.ts'
import type { PeerId } from '../../../node/base/types.ts'
import { Quorum } from '../../../node/messaging/group/membership/quorum.ts'
import { suite } from '../../helper/suite.ts'

const test = suite('group')

test('a newcomer that becomes a voter is heard even if as many peers are known as are remembered', () => {
  const [me, newcomer] = ['me', 'newcomer'] as PeerId[] as [PeerId, PeerId]
  const quorum = new Quorum(me)
  quorum.onSent(1, 1_000)
  for (let i = 0; i < limits.groupMembersMax; i++) quorum.onHeard(`one of many ${i}` as PeerId, 1)
  quorum.onHeard(newcomer, 1)
  quorum.onVoters({ term: 1, epoch: 1, peers: [me, newcomer] })
  assert.is(quorum.majorityHeardAt(), 1_000)
})

test.run()
