/** Who votes on a partition, as peers come and go. */
import * as assert from 'uvu/assert'
import { chooseVoters } from '../../../node/cluster/members/voters.ts'
import { addressesOf, friendly, peerOf } from '../../helper/mesh.ts'
import { suite } from '../../helper/suite.ts'
import { until } from '../../helper/until.ts'

const test = suite('log')

/** Names in capitals have a disk. */
function votersOf(voters, candidates, gone = '', { stopped = '', removed = '', replicas = 3, zones = [] } = {}) {
  return chooseVoters({
    voters: [...voters],
    replicas,
    candidates: [...candidates],
    isThere: (voter) => candidates.includes(voter),
    zoneOf: (voter) => zones.find((zone) => zone.includes(voter)),
    isGone: (voter) => gone.includes(voter),
    isStopgap: (voter) => /[a-z]/.test(voter),
    departureOf: (voter) => (removed.includes(voter) ? 'removed' : stopped.includes(voter) ? 'stopped' : undefined),
  }).join('')
}

test('a voter that stops in order is replaced at once, and the voters shrink only to keep a majority', () => {
  assert.is(votersOf('ABC', 'ABD', '', { stopped: 'C' }), 'ABD')
  assert.is(votersOf('ABC', 'AB', '', { stopped: 'C' }), 'ABC')
  assert.is(votersOf('ABC', 'AD', '', { stopped: 'BC' }), 'ADB')
  assert.is(votersOf('ABC', 'A', '', { stopped: 'BC' }), 'A')
  assert.is(votersOf('ABCDE', 'ABCD', '', { stopped: 'E', replicas: 5 }), 'ABC')
  assert.is(votersOf('ABC', '', '', { stopped: 'ABC' }), 'ABC')
})

test('the voters do not shrink to one while a crashed voter may still run', () => {
  assert.is(votersOf('ABC', 'A', '', { stopped: 'B' }), 'ABC')
  assert.is(votersOf('ABC', 'A', 'C', { stopped: 'B' }), 'ABC')
})

test('a removed voter loses its vote even if nobody can take it', () => {
  assert.is(votersOf('ABC', 'AB', '', { removed: 'C' }), 'A')
  assert.is(votersOf('A', 'B', '', { removed: 'A' }), 'B')
})

test('voters spread over zones, and then stay where they are', () => {
  const zones = ['ABC', 'DE', 'FG']
  assert.is(votersOf('', 'ABCDEFG', '', { zones }), 'ADF')
  assert.is(votersOf('C', 'ABCDEFG', '', { zones }), 'CDF')
  assert.is(votersOf('ABD', 'ABCDEFG', '', { zones }), 'ADF')
  assert.is(votersOf('CEG', 'ABCDEFG', '', { zones }), 'CEG')
  assert.is(votersOf('ABC', 'ABCDEFG', '', { zones, replicas: 5 }), 'ABDEF')
  assert.is(votersOf('ABD', 'BDF', '', { zones }), 'BDF', 'an unreachable voter goes first')
  assert.is(votersOf('ADF', 'ABDG', 'F', { zones }), 'ADG')
  assert.is(votersOf('ADF', 'ABD', 'F', { zones }), 'ADB', 'a lost zone is replaced from the other zones')
  assert.is(votersOf('ABD', 'ABDX', '', { zones }), 'ADX', 'a peer without a zone is a zone of its own')
})

test('three voters are chosen instead of five if one of three zones would have the majority', () => {
  const options = { zones: ['ABCX', 'D', 'E'], replicas: 5 }
  assert.is(votersOf('ABCDE', 'ABCDE', '', options), 'ADE')
  assert.is(votersOf('CDE', 'ABCDE', '', options), 'CDE')
  assert.is(votersOf('CDE', 'ABCDX', '', options), 'CDE')
  assert.is(votersOf('ABCDE', 'ABC', '', options), 'ABCDE', 'the three would have no majority')
  assert.is(votersOf('ABC', 'ABCDX', '', options), 'ABCDX', 'two zones cannot do better')
})

test('an odd number votes, which never shrinks by itself', () => {
  assert.is(votersOf('A', 'A'), 'A')
  assert.is(votersOf('A', 'AB'), 'AB')
  assert.is(votersOf('A', 'ABCD'), 'ABC')
  assert.is(votersOf('ABC', 'ABD', 'C'), 'ABD')
  assert.is(votersOf('ABC', 'AB', 'C'), 'ABC')
})

test('a voter in memory gives way to one with a disk', () => {
  assert.is(votersOf('a', 'B'), 'B')
  assert.is(votersOf('a', 'BC'), 'B')
  assert.is(votersOf('a', 'BCD'), 'BCD')
  assert.is(votersOf('aBC', 'BC'), 'aBC')
  assert.is(votersOf('aBC', 'BCD'), 'BCD')
})

test('a program in memory may create a log and end', async ({ use, dir }) => {
  const server = await peerOf(use, { data: dir() })
  const program = await peerOf(use, { join: await addressesOf(server) })
  await friendly(program)
  await program.log<number>('results').create()
  await program.log<number>('results').append(1)
  const voters = async () => (await server.log('results').status()).state[0]?.voters.map(({ peer }) => peer)
  await until(async () => String(await voters()) === server.id, 10_000, 'the vote of the peer with a disk')
  await program.close()
  assert.is((await server.log<number>('results').append(2)).offset, 1)
})

test.run()
