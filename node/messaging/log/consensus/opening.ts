/**
 * The opening is the first batch of a leader's feed. It states where the feed continues the log, which replicas vote,
 * and which voters elected the leader. See docs/internals/logs.md, "The log".
 */
import type { FeedId, TopicName } from '../../../base/types.ts'
import { WireError } from '../../../base/wire/error.ts'
import { publicKeyOf, type SigningKey, verifySignature } from '../../../base/wire/key.ts'
import { MessageReader, MessageWriter } from '../../../base/wire/protobuf.ts'
import { isMajority } from './majority.ts'
import type { Position } from './position.ts'
import { peerOf, type ReplicaId, readReplicaId } from './replica-id.ts'

export interface SignedVote {
  readonly voter: ReplicaId
  readonly signature: Uint8Array
}

export interface Opening {
  readonly term: number
  readonly leader: ReplicaId
  /** The position of the batch that precedes this feed in the log. That batch is in the feed `continues`. */
  readonly after: Position
  readonly continues: FeedId | undefined
  /** The offset of the feed's first record. */
  readonly offset: number
  readonly voters: readonly ReplicaId[]
  /** The previous voters. The leader's first batch is committed only when a majority of them also has it. */
  readonly before: readonly ReplicaId[]
  /**
   * The signed votes that elected the leader. A partition's first feed has no votes, and neither has a feed that a
   * forced recovery started.
   */
  readonly votes: readonly SignedVote[]
  /**
   * Set if an operator forced this leader to take over without an election. Any batches that earlier leaders wrote
   * beyond the position `after` are discarded.
   */
  readonly isRecovery?: true
}

const domain = Buffer.from('grapevine log vote 1\n')
const votersMax = 16

/** The bytes that a voter signs. */
function voteBytes(topic: TopicName, term: number, candidate: ReplicaId, voter: ReplicaId): Uint8Array {
  return Buffer.concat([domain, Buffer.from(`${topic}\n${term}\n${candidate}\n${voter}`)])
}

export function signVote(
  key: SigningKey,
  topic: TopicName,
  term: number,
  candidate: ReplicaId,
  voter: ReplicaId,
): Uint8Array {
  return key.sign(voteBytes(topic, term, candidate, voter))
}

export function isVoteSigned(topic: TopicName, term: number, candidate: ReplicaId, vote: SignedVote): boolean {
  const { voter, signature } = vote
  return verifySignature(publicKeyOf(peerOf(voter)), voteBytes(topic, term, candidate, voter), signature)
}

/** Whether this leader may write a partition's first feed. Only the log's creator may, except in a forced recovery. */
export function isFounder({ leader, isRecovery }: Opening, creator: ReplicaId): boolean {
  return leader === creator || isRecovery === true
}

/**
 * Whether a majority of the previous feed's voters signed a vote for this leader. `previous` is the first batch of the
 * previous feed, which lists those voters. A forced recovery needs no votes.
 */
export function isElected(topic: TopicName, opening: Opening, previous: Opening): boolean {
  const { term, leader, votes, isRecovery } = opening
  if (isRecovery) return true
  const signed = votes.filter((vote) => isVoteSigned(topic, term, leader, vote)).map(({ voter }) => voter)
  return isMajority(previous.voters, (voter) => signed.includes(voter))
}

export function encodeOpening(opening: Opening): Uint8Array {
  const out = new MessageWriter().int(1, opening.term).text(2, opening.leader)
  out.int(3, opening.after.term).int(4, opening.after.seq)
  if (opening.continues !== undefined) out.text(5, opening.continues)
  out.int(6, opening.offset)
  for (const voter of opening.voters) out.text(7, voter)
  for (const voter of opening.before) out.text(8, voter)
  for (const { voter, signature } of opening.votes)
    out.bytes(9, new MessageWriter().text(1, voter).bytes(2, signature).finish())
  return (opening.isRecovery ? out.bool(10, true) : out).finish()
}

/** Throws `WireError` if the bytes are not a valid opening. */
export function decodeOpening(bytes: Uint8Array): Opening {
  const m = new MessageReader(bytes)
  const idsOf = (field: number) => m.all(field).map((each) => readReplicaId(Buffer.from(each).toString('latin1')))
  const opening: Opening = {
    term: m.int(1),
    leader: readReplicaId(m.text(2)),
    after: { term: m.int(3), seq: m.int(4) },
    continues: m.has(5) ? readFeedId(m.text(5)) : undefined,
    offset: m.int(6),
    voters: idsOf(7),
    before: idsOf(8),
    votes: m.all(9).map((each) => {
      const vote = new MessageReader(each)
      return { voter: readReplicaId(vote.text(1)), signature: vote.bytes(2, 64) }
    }),
    ...(m.bool(10) && { isRecovery: true }),
  }
  const { term, after, continues, voters, before, votes } = opening
  if (after.term >= term || after.term > 0 !== (continues !== undefined) || after.term > 0 !== after.seq > 0)
    throw new WireError('an opening has an invalid reference to the previous feed')
  if (Math.min(voters.length, before.length) === 0 || Math.max(voters.length, before.length, votes.length) > votersMax)
    throw new WireError('an opening has no voters, or too many')
  return opening
}

export function readFeedId(text: string): FeedId {
  if (!/^[0-9a-f]{32}$/.test(text)) throw new WireError('invalid feed id')
  return text as FeedId
}
