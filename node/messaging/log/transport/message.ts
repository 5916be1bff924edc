/**
 * Protobuf encoding of the messages of `/grapevine/log/1`. Decoders skip unknown fields and ignore unknown messages.
 */
import { Uint8ArrayList } from 'uint8arraylist'
import { limits } from '../../../base/limits.ts'
import type { TopicName } from '../../../base/types.ts'
import { viewOf } from '../../../base/wire/bytes.ts'
import { WireError } from '../../../base/wire/error.ts'
import { openHead, openOwnHead, type SignedHead } from '../../../base/wire/head.ts'
import { MessageReader, MessageWriter } from '../../../base/wire/protobuf.ts'
import { readTopic } from '../../../base/wire/topic.ts'
import type { FrameBytes } from '../../../network/host/link.ts'
import type { Position } from '../consensus/position.ts'
import { type ReplicaId, readReplicaId } from '../consensus/replica-id.ts'
import type { Ticket } from '../replica/turn-order.ts'
import { type BlockRefusal, blockRefusals } from '../state/producers.ts'
import type { Register } from '../state/registers.ts'
import type { PartitionView } from './views.ts'

/** A request to append records, which a publisher sends to the leader. */
export interface AppendRequest {
  /** The publisher's random id, 16 hex digits. */
  readonly publisher: string
  /** The publisher has received a response for every sequence number below this one. */
  readonly floor: number
  /** The records, encoded like the body of a batch. */
  readonly body: Uint8Array
  readonly items: readonly AppendItem[]
}

export interface AppendItem {
  /**
   * The publisher's sequence number for the record. A resent record keeps its number, so the leader can deduplicate it.
   */
  readonly number: number
  /**
   * The condition for the append. The last record with the same key must have this offset. If the new record has no
   * key, the partition's last record must have this offset. Null means that no such last record may exist.
   */
  readonly expect?: number | null
  /** Set only on the first record of an atomic group. The value is the number of records in that group. */
  readonly together?: number
  /** If set, a queue takes the record even above its length limit. */
  readonly isForced?: boolean
  /** Set for a block whose producer's connections the leader orders. */
  readonly turn?: Turn
}

export interface Turn {
  readonly ticket: Ticket
  readonly subject: string
}

/**
 * The result of appending one record. On success, `offset` is the record's offset.
 *
 * `conflict` is set instead if the record's condition (`AppendItem.expect`) was not met. Its value is the offset that
 * the leader found in place of the expected offset, or null if the leader found no record.
 */
export type AppendOutcome =
  | { readonly number: number; readonly offset: number }
  | { readonly number: number; readonly conflict: number | null }
  | { readonly number: number; readonly refusal: BlockRefusal | 'outdated' }
  | { readonly number: number; readonly closure: Closure }

/** Why a leader accepts no records at all. See `admission.ts`. */
const closures = ['terminated', 'backlog', 'disk'] as const
export type Closure = (typeof closures)[number]

/** Asks the leader to change or to read a register, which is a small named value that the partition replicates. */
export interface RegisterRequest {
  readonly name: string
  /**
   * The version that the register must have for the change to apply. 0 means that the register must not exist yet. If
   * this field is undefined, the request only reads the register. The leader then returns the last value that it knows
   * to be committed.
   */
  readonly expect?: number | undefined
  /** The new value. An empty value deletes the stored value. */
  readonly value: Uint8Array
  /**
   * If true, the leader tells the replicas immediately when this change is committed. Otherwise they learn of the
   * commit with the next records.
   */
  readonly isNews?: boolean
  /** The heartbeat of a group member. A member attaches it when it reads the group's member list. */
  readonly member?: MemberReport | undefined
}

/** The heartbeat that each member sends once a second. */
export interface MemberReport {
  readonly id: string
  readonly leaseMs: number
  /** True if the member has not received a member list yet, so the group may have to be created. */
  readonly isNew: boolean
  readonly isLeaving: boolean
}

/** The messages between the replicas of a partition, and between publishers and the leader. */
export type LogMessage =
  /** Requests a vote. It is unrelated to claims on names. */
  | { type: 'claim'; term: number; isPreVote: boolean }
  | { type: 'vote'; term: number; isPreVote: boolean; held: Position; isUnsure: boolean; signature: Uint8Array }
  /** A follower acknowledges the log up to this position. */
  | { type: 'held'; held: Position; isUnsure: boolean }
  /** The sender has promised a later term, so the leader must run for a new term. */
  | { type: 'ahead'; term: number }
  /** The leader has stepped down. */
  | { type: 'over'; term: number }
  /** Tells an unsure replica that it has caught up. */
  | { type: 'level'; held: Position }
  /** Asks a voter to start an election now (Raft's TimeoutNow). */
  | { type: 'invite'; term: number }
  /** Asks a peer to create a replica. */
  | { type: 'copy' }
  /**
   * Requests one piece of the receiver's base snapshot. In a request for any piece after the first, `base` is the
   * position of the snapshot that is being downloaded.
   */
  | { type: 'behind'; held: Position; base: Position; piece: number }
  | { type: 'base'; base: Position; piece: number; count: number; bytes: Uint8Array }
  | { type: 'append'; request: AppendRequest }
  /** Like `append`, but each record is a block. */
  | { type: 'blocks'; request: AppendRequest }
  /** See `leader-calls.ts`. A response without `json` declines the call. */
  | { type: 'call'; id: number; name: string; json: string; data?: Uint8Array | undefined }
  | { type: 'called'; id: number; json: string | undefined; data: Uint8Array | undefined }
  | { type: 'appended'; publisher: string; outcomes: readonly AppendOutcome[] }
  | { type: 'register'; id: number; request: RegisterRequest }
  | { type: 'registered'; id: number; register: Register | undefined }
  /** Requests the partition's state. The response is `leads`. */
  | { type: 'ask' }
  | ({ type: 'leads' } & PartitionView)

/**
 * A heartbeat, which is sent as the first frame on each link and then every second. `folder` is the id of the sender's
 * data directory. `hasDisk` says whether the sender stores logs on disk.
 */
export interface Beat {
  readonly type: 'beat'
  readonly folder: string
  readonly hasDisk: boolean
  /** The start time of the sender's process. */
  readonly run?: number
  /** The checksums of the ids of the peers that the sender hears, as u32. */
  readonly heard?: Uint8Array
}

/** One part of a split message. A message is split if it is too large for one frame. */
export interface Piece {
  readonly type: 'piece'
  readonly bytes: Uint8Array
  readonly isLast: boolean
}

/** A leader's new batch. Its head names the partition. Without a body, the follower fetches the batch. */
interface Pushed {
  readonly type: 'batch'
  readonly head: SignedHead
  readonly body: Uint8Array | undefined
}

export type LogFrame = Beat | Piece | Pushed | { type: 'message'; partition: TopicName; message: LogMessage }

const kinds = {
  beat: 2,
  claim: 3,
  vote: 4,
  held: 5,
  ahead: 6,
  over: 7,
  level: 8,
  invite: 9,
  copy: 10,
  append: 11,
  appended: 12,
  ask: 13,
  leads: 14,
  register: 16,
  registered: 17,
  behind: 18,
  base: 19,
  blocks: 20,
  call: 21,
  called: 22,
} as const
const pieceField = 15
const topicField = 1
const batchFields = { head: 23, body: 24 } as const

export function encodeBatchFrame(head: Uint8Array, body?: Uint8Array): FrameBytes {
  const out = new MessageWriter().bytes(batchFields.head, head)
  if (body === undefined) return out.finish()
  if (body.length < limits.joinedBytesMax) return out.bytes(batchFields.body, body).finish()
  return new Uint8ArrayList(out.startBytes(batchFields.body, body.length).finish(), body)
}

/** Copies a small batch, because a view would keep the whole buffer of the network in memory. */
function decodeBatchFrame(frame: MessageReader): Pushed {
  const given = frame.bytes(batchFields.head)
  const body = frame.bytes(batchFields.body)
  if (body.length === 0) return { type: 'batch', head: openHead(given), body: undefined }
  if (body.length >= limits.joinedBytesMax) return { type: 'batch', head: openHead(given), body }
  if (given.length > limits.headBytesMax) throw new WireError('a head is too large')
  const own = Buffer.allocUnsafeSlow(given.length + body.length)
  own.set(given)
  own.set(body, given.length)
  return { type: 'batch', head: openOwnHead(viewOf(own, 0, given.length)), body: viewOf(own, given.length, own.length) }
}

export function encodePiece({ bytes, isLast }: Piece): Uint8Array {
  return new MessageWriter().bytes(pieceField, new MessageWriter().bytes(1, bytes).bool(2, isLast).finish()).finish()
}

export function encodeLogFrame(frame: Exclude<LogFrame, Piece | Pushed>): Uint8Array {
  if (frame.type === 'beat') {
    const beat = new MessageWriter().text(1, frame.folder).bool(2, frame.hasDisk)
    if (frame.run !== undefined) beat.int(4, frame.run)
    if (frame.heard !== undefined) beat.bytes(5, frame.heard)
    return new MessageWriter().bytes(kinds.beat, beat.finish()).finish()
  }
  const { partition, message } = frame
  return new MessageWriter().text(topicField, partition).message(kinds[message.type], bodyOf(message)).finish()
}

function bodyOf(message: LogMessage): MessageWriter {
  const out = new MessageWriter()
  switch (message.type) {
    case 'claim':
      return out.int(1, message.term).bool(2, message.isPreVote)
    case 'vote':
      writePosition(out.int(1, message.term).bool(2, message.isPreVote), message.held)
      return out.bool(5, message.isUnsure).bytes(6, message.signature)
    case 'held':
      return writePosition(out, message.held).bool(5, message.isUnsure)
    case 'level':
      return writePosition(out, message.held)
    case 'behind':
      return writePosition(out, message.held).int(5, message.base.term).int(6, message.base.seq).int(7, message.piece)

    case 'base':
      writePosition(out, message.base).int(5, message.piece).int(6, message.count)
      return out.bytes(7, message.bytes)
    case 'ahead':
    case 'over':
    case 'invite':
      return out.int(1, message.term)
    case 'append':
    case 'blocks':
      return writeRequest(out, message.request)
    case 'call':
      out.int(1, message.id).text(2, message.name).text(3, message.json)
      return message.data === undefined ? out : out.bytes(4, message.data)
    case 'called':
      if (message.json !== undefined) out.text(3, message.json)
      if (message.data !== undefined) out.bytes(4, message.data)
      return out.int(1, message.id)
    case 'appended':
      out.bytes(1, Buffer.from(message.publisher, 'hex'))
      for (const outcome of message.outcomes) out.message(2, encodeOutcome(outcome))
      return out
    case 'register': {
      const { name, expect, value, isNews = false, member } = message.request
      out.int(1, message.id).text(2, name).bytes(4, value).bool(5, isNews)
      if (member !== undefined) out.bytes(6, encodeReport(member))
      return expect === undefined ? out : out.int(3, expect + 1)
    }
    case 'registered':
      out.int(1, message.id)
      if (message.register !== undefined) out.int(2, message.register.version).bytes(3, message.register.value)
      return out
    case 'leads':
      out.int(1, message.term)
      if (message.leader !== undefined) out.text(2, message.leader)
      for (const voter of message.missing) out.text(3, voter)
      for (const voter of message.voters) out.text(4, voter)
      for (const { replica, end } of message.copies) out.message(5, new MessageWriter().text(1, replica).int(2, end))
      for (const group of message.groups) out.text(7, group)
      if (message.isOpening) out.bool(8, true)
      return out.int(6, message.end)
    case 'copy':
    case 'ask':
      return out
    default:
      return message satisfies never
  }
}

const typesByField = new Map<number, LogMessage['type']>(
  Object.entries(kinds).flatMap(([type, field]) => (type === 'beat' ? [] : [[field, type as LogMessage['type']]])),
)

/** Returns undefined for a message that this version does not know. Throws `WireError`. */
export function decodeLogFrame(bytes: Uint8Array): LogFrame | undefined {
  const frame = new MessageReader(bytes)
  if (frame.has(batchFields.head)) return decodeBatchFrame(frame)
  if (frame.has(kinds.beat)) {
    const beat = new MessageReader(frame.bytes(kinds.beat))
    const folder = beat.text(1)
    if (!/^[0-9a-f]{16}$/.test(folder)) throw new WireError('invalid data directory id')
    return {
      type: 'beat',
      folder,
      hasDisk: beat.bool(2),
      ...(beat.has(4) && { run: beat.int(4) }),
      ...(beat.has(5) && { heard: new Uint8Array(beat.bytes(5)) }),
    }
  }
  if (frame.has(pieceField)) {
    const piece = new MessageReader(frame.bytes(pieceField))
    return { type: 'piece', bytes: piece.bytes(1), isLast: piece.bool(2) }
  }
  const type = typesByField.get(frame.last)
  if (type === undefined) return undefined
  const message = decoders[type](frame.message(frame.last))
  return { type: 'message', partition: readTopic(frame.text(topicField)), message }
}

const decoders: { [T in LogMessage['type']]: (m: MessageReader) => LogMessage } = {
  claim: (m) => ({ type: 'claim', term: m.int(1), isPreVote: m.bool(2) }),
  vote: (m) => {
    const vote = { term: m.int(1), isPreVote: m.bool(2), held: readPosition(m), isUnsure: m.bool(5) }
    return { type: 'vote', ...vote, signature: m.bytes(6) }
  },
  held: (m) => ({ type: 'held', held: readPosition(m), isUnsure: m.bool(5) }),
  ahead: (m) => ({ type: 'ahead', term: m.int(1) }),
  over: (m) => ({ type: 'over', term: m.int(1) }),
  level: (m) => ({ type: 'level', held: readPosition(m) }),
  invite: (m) => ({ type: 'invite', term: m.int(1) }),
  copy: () => ({ type: 'copy' }),
  behind: (m) => ({ type: 'behind', held: readPosition(m), base: { term: m.int(5), seq: m.int(6) }, piece: m.int(7) }),
  base: (m) => ({ type: 'base', base: readPosition(m), piece: m.int(5), count: m.int(6), bytes: m.bytes(7) }),
  append: (m) => ({ type: 'append', request: decodeRequest(m) }),
  blocks: (m) => ({ type: 'blocks', request: decodeRequest(m) }),
  call: (m) => ({
    type: 'call',
    id: m.int(1),
    name: m.text(2),
    json: m.text(3),
    ...(m.has(4) && { data: m.bytes(4) }),
  }),
  called: (m) => ({
    type: 'called',
    id: m.int(1),
    json: m.has(3) ? m.text(3) : undefined,
    data: m.has(4) ? m.bytes(4) : undefined,
  }),
  appended: (m) => ({ type: 'appended', publisher: readPublisher(m), outcomes: m.map(2, readOutcome) }),
  register: (m) => ({
    type: 'register',
    id: m.int(1),
    request: {
      name: readName(m),
      expect: m.has(3) ? m.int(3) - 1 : undefined,
      value: readValue(m, 4),
      isNews: m.bool(5),
      member: m.has(6) ? decodeReport(m.bytes(6)) : undefined,
    },
  }),
  registered: (m) => ({
    type: 'registered',
    id: m.int(1),
    register: m.has(2) ? { version: m.int(2), value: readValue(m, 3) } : undefined,
  }),
  ask: () => ({ type: 'ask' }),
  leads: (m) => ({
    type: 'leads',
    term: m.int(1),
    leader: m.has(2) ? readReplicaId(m.text(2)) : undefined,
    missing: readReplicas(m, 3),
    voters: readReplicas(m, 4),
    copies: m.all(5).map((each) => {
      const copy = new MessageReader(each)
      return { replica: readReplicaId(copy.text(1)), end: copy.int(2) }
    }),
    end: m.int(6),
    ...(m.bool(8) && { isOpening: true }),
    groups: m.all(7).map((name) => Buffer.from(name).toString()),
  }),
}

function writePosition(out: MessageWriter, { term, seq }: Position): MessageWriter {
  return out.int(3, term).int(4, seq)
}

function readPosition(m: MessageReader): Position {
  return { term: m.int(3), seq: m.int(4) }
}

function readReplicas(m: MessageReader, field: number): ReplicaId[] {
  return m.all(field).map((each) => readReplicaId(Buffer.from(each).toString('latin1')))
}

function readName(m: MessageReader): string {
  const name = m.text(2)
  if (name === '' || name.length > limits.keyBytesMax) throw new WireError('a register name is empty or too long')
  return name
}

function readValue(m: MessageReader, field: number): Uint8Array {
  const value = m.bytes(field)
  if (value.length > limits.logRegisterBytesMax) throw new WireError('the value of a register is too large')
  return value
}

function encodeReport({ id, leaseMs, isNew, isLeaving }: MemberReport): Uint8Array {
  return new MessageWriter().text(1, id).int(2, leaseMs).bool(3, isNew).bool(4, isLeaving).finish()
}

function decodeReport(bytes: Uint8Array): MemberReport {
  const m = new MessageReader(bytes)
  const id = readReplicaId(m.text(1))
  const leaseMs = m.int(2)
  if (leaseMs < limits.groupLeaseMsMin || leaseMs > limits.groupLeaseMsMax)
    throw new WireError('a lease duration is out of range')
  return { id, leaseMs, isNew: m.bool(3), isLeaving: m.bool(4) }
}

function readPublisher(m: MessageReader): string {
  return Buffer.from(m.bytes(1, 8)).toString('hex')
}

/**
 * The wire encoding of `expect`: 0 means no condition, 1 means "no record yet", and an offset is sent as offset + 2.
 */
const [anything, nothing, firstOffset] = [0, 1, 2]

function writeRequest(out: MessageWriter, { publisher, floor, body, items }: AppendRequest): MessageWriter {
  out.bytes(1, Buffer.from(publisher, 'hex')).int(2, floor)
  for (const { number, expect, together, isForced, turn } of items) {
    const code = expect === undefined ? anything : expect === null ? nothing : expect + firstOffset
    const item = new MessageWriter().int(1, number).int(2, code)
    if (isForced) item.bool(4, true)
    if (turn !== undefined) item.bytes(5, encodeTurn(turn))
    out.message(3, together === undefined ? item : item.int(3, together))
  }
  return out.bytes(4, body)
}

function decodeRequest(m: MessageReader): AppendRequest {
  const items = m.map(3, (item): AppendItem => {
    const [number, code] = [item.int(1), item.int(2)]
    const read = code === anything ? { number } : { number, expect: code === nothing ? null : code - firstOffset }
    const grouped = item.has(3) ? { ...read, together: item.int(3) } : read
    if (item.has(5)) return { ...grouped, turn: decodeTurn(item.bytes(5)) }
    return item.bool(4) ? { ...grouped, isForced: true } : grouped
  })
  return { publisher: readPublisher(m), floor: m.int(2), body: m.bytes(4), items }
}

function encodeTurn({ ticket: { term, count }, subject }: Turn): Uint8Array {
  return new MessageWriter().int(1, term).int(2, count).text(3, subject).finish()
}

function decodeTurn(bytes: Uint8Array): Turn {
  const m = new MessageReader(bytes)
  if (bytes.length > limits.keyBytesMax) throw new WireError('the ticket of a block is too long')
  return { ticket: { term: m.int(1), count: m.int(2) }, subject: m.text(3) }
}

/** Only a peer that sends tickets gets the last refusal. */
const refusals = [...blockRefusals, 'outdated'] as const

function encodeOutcome(outcome: AppendOutcome): MessageWriter {
  const out = new MessageWriter().int(1, outcome.number)
  if ('offset' in outcome) return out.int(2, outcome.offset)
  if ('closure' in outcome) return out.int(9, closures.indexOf(outcome.closure) + 1)
  if ('refusal' in outcome) return out.int(4, refusals.indexOf(outcome.refusal))
  return out.int(3, outcome.conflict === null ? nothing : outcome.conflict + firstOffset)
}

function readOutcome(m: MessageReader): AppendOutcome {
  const number = m.int(1)
  if (m.has(9)) return { number, closure: closures[m.int(9) - 1] ?? 'backlog' }
  if (m.has(4)) return { number, refusal: refusals[m.int(4)] ?? 'outdated' }
  if (!m.has(3)) return { number, offset: m.int(2) }
  const code = m.int(3)
  return { number, conflict: code === nothing ? null : code - firstOffset }
}
