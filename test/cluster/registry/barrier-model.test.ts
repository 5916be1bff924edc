/**
 * Explores all runs of one write, one later read, one change of the council and one power cut. A step delivers a
 * request and records the answer. docs/internals/views.md numbers the rules.
 */
import * as assert from 'uvu/assert'
import { suite } from '../../helper/suite.ts'

const test = suite('barrier model')
const peers = [0, 1, 2, 3, 4]

/** Each set of peers is a bit mask. */
const start = {
  memory: 0,
  disk: 0,
  sealed: 0,
  voted: 0,
  following: 0,
  collected: 0,
  proposerHasEntry: false,
  installed: 0,
  writer: { council: 0, answers: 0 },
  reader: { council: 0, answers: 0, hasEntry: false },
  hasLostPower: false,
}
const has = (set, peer) => (set & (1 << peer)) !== 0
const add = (set, peer) => set | (1 << peer)

function* stepsOf(state, councils, mistake) {
  const isMajority = (set, council) =>
    2 * councils[council].filter((peer) => has(set, peer)).length > councils[council].length
  const isElected = isMajority(state.voted, 0)
  const isSeated = (peer, council) =>
    councils[council].includes(peer) &&
    has(state.following, peer) === (council === 1) &&
    (council === 1 || mistake === 'answer after a vote' || !has(state.voted, peer))
  const { writer, reader } = state
  const isWritten = isMajority(writer.answers, writer.council)
  if (isMajority(reader.answers, reader.council)) return yield reader.hasEntry ? 'seen' : 'missed'
  if (isElected && !isWritten && writer.council === 0) yield { writer: { council: 1, answers: 0 } }
  if (isElected && isWritten && reader.council === 0) yield { reader: { ...reader, council: 1, answers: 0 } }
  const isCollected = isMajority(state.collected, 0)
  for (const peer of peers) {
    const stored = {
      memory: add(state.memory, peer),
      disk: mistake === 'answer before the sync' ? state.disk : add(state.disk, peer),
    }
    if (!isWritten && isSeated(peer, writer.council)) {
      const counts = writer.council === 1 || mistake === 'write while sealed' || !has(state.sealed, peer)
      yield { ...stored, writer: { ...writer, answers: counts ? add(writer.answers, peer) : writer.answers } }
    }
    if (isWritten && isSeated(peer, reader.council)) {
      const isSent = has(state.memory, peer) && !(mistake === 'ask before the match' && reader.answers === 0)
      yield { reader: { ...reader, answers: add(reader.answers, peer), hasEntry: reader.hasEntry || isSent } }
    }
    if (councils[0].includes(peer) && !isCollected) {
      if (!has(state.sealed, peer)) yield { sealed: add(state.sealed, peer) }
      else
        yield {
          collected: add(state.collected, peer),
          proposerHasEntry: state.proposerHasEntry || has(state.memory, peer),
        }
    }
    if (councils[1].includes(peer) && isCollected && !has(state.installed, peer))
      yield {
        installed: add(state.installed, peer),
        ...(state.proposerHasEntry && mistake !== 'inherit nothing' && stored),
      }
    if (councils[0].includes(peer) && councils[1].every((each) => has(state.installed, each)))
      yield { voted: add(state.voted, peer), sealed: add(state.sealed, peer) }
    if (isElected && councils.flat().includes(peer)) yield { following: add(state.following, peer) }
    if (!state.hasLostPower && has(state.memory, peer) && !has(state.disk, peer))
      yield { memory: state.memory & ~(1 << peer), hasLostPower: true }
  }
}

function endsOf(councils, mistake?) {
  const seen = new Set([JSON.stringify(start)])
  const ends = new Set()
  for (const text of seen) {
    const state = JSON.parse(text)
    for (const step of stepsOf(state, councils, mistake))
      if (typeof step === 'string') ends.add(step)
      else seen.add(JSON.stringify({ ...state, ...step }))
    if (ends.has('missed')) break
  }
  return [...ends]
}

const old = [0, 1, 2]
for (const councils of [
  [old, [3]],
  [old, [2, 3, 4]],
  [[0], old],
])
  test(
    `a read sees an earlier write while ${councils.join(' hands over to ')}`,
    () => assert.equal(endsOf(councils), ['seen']),
    { deadlineMs: 60_000 },
  )

for (const mistake of [
  'ask before the match',
  'answer before the sync',
  'write while sealed',
  'answer after a vote',
  'inherit nothing',
])
  test(`the model finds the mistake: ${mistake}`, () => assert.ok(endsOf([old, [3]], mistake).includes('missed')))

test.run()
