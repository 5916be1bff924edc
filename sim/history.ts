/**
 * The history of a run: what applications did and received, and what happened to the peers. The history is recorded
 * outside the system under test, and the judges (`sim/check`) check the guarantees against it. Times are virtual
 * milliseconds since the start of the run.
 */

import type { FeedId, PeerEvent, PeerId } from '../node/index.ts'
import { DiskHistory } from './disks/history.ts'
import type { StoredPartition } from './disks/partitions.ts'
import type { FaultEvent } from './fault/kinds.ts'
import { DeletionHistory } from './workload/deletion/history.ts'
import { GatewayHistory } from './workload/gateway/history.ts'
import { GroupHistory } from './workload/group/history.ts'
import { KafkaHistory } from './workload/kafka/history.ts'
import { LogHistory } from './workload/log/history.ts'
import { MetadataHistory } from './workload/metadata/history.ts'
import { MqttHistory } from './workload/mqtt/history.ts'
import { NameHistory } from './workload/name/history.ts'
import { PulsarHistory } from './workload/pulsar/history.ts'
import { RequestHistory } from './workload/request/history.ts'
import { WorkHistory } from './workload/work/history.ts'

export type Outcome =
  /** `publish` resolved. */
  | { type: 'confirmed'; at: number; feed: FeedId; seq: number; index: number; copies: number }
  /** `publish` rejected with `ConfirmTimeout`: the publisher stored the record, and replication continues. */
  | { type: 'stored'; at: number; feed: FeedId; seq: number; copies: number }
  | { type: 'failed'; at: number; code: string; text: string }

export interface Attributes {
  delayMs?: number
  expiresMs?: number
  priority?: number
  dedupId?: string
}

export interface Publication {
  /** Numbers the publications of the whole run, starting at 0. The payload contains this id. */
  id: number
  topic: string
  peer: string
  publisher: PeerId
  key: string | undefined
  bytes: number
  /** Set for the messages of queues. */
  attributes?: Attributes
  /** The number of other peers that the application asked for. */
  confirm?: number | 'auto'
  at: number
  /** Undefined while `publish` is pending. Stays undefined if the publisher's process dies first. */
  outcome: Outcome | undefined
}

/** Whether the publication was sent to a queue. A queue keeps no finished messages, so no fresh reader looks for it. */
export function isQueued({ attributes }: Publication): boolean {
  return attributes !== undefined
}

export interface Reading {
  number: number
  peer: string
  topic: string
  name: string | undefined
  from: 'earliest' | 'latest' | number
  /**
   * True for a "fresh reader": a subscription that the simulator opens after the faults to verify the stored records.
   */
  fresh: boolean
  openedAt: number
  /** When the subscription was opened, by the clock of its peer, in ms. */
  openedTime: number
  readyAt: number | undefined
  endedAt: number | undefined
  failure: string | undefined
  /** True if the subscription ended because its topic, or the named subscription itself, was deleted. */
  deleted: boolean
  deliveries: Delivery[]
  got: Map<number, number>
}

export interface Delivery {
  /** The id of the publication. Undefined if the payload is not one that the simulator published. */
  id: number | undefined
  feed: FeedId
  index: number
  offset: number
  publisher: PeerId
  /** The record's timestamp, by the publisher's clock, in ms. */
  time: number
  at: number
  /** Describes the mismatch if the payload, key or publisher differs from the published record. */
  wrong: string | undefined
}

/** An acknowledgement by a durable subscription. The acknowledgement is complete when `savedAt` is set. */
export interface Ack {
  reading: number
  feed: FeedId
  index: number
  id: number | undefined
  at: number
  savedAt: number | undefined
}

/** An event in the life of a peer. `lost` means that data on the peer's disk may be missing or corrupt from now on. */
export interface PeerNote {
  peer: string
  at: number
  what: 'started' | 'killed' | 'power' | 'stopped' | 'start-failed' | 'lost'
  text: string
  /** The damaged file, and the position of its first corrupt byte. */
  file?: string
  position?: number
  /** Whether the flipped bit lay outside all intact batches. */
  missedBatches?: boolean
  /** Whether the peer can tell this damage of its state database from a power cut. */
  isEvident?: boolean
  /** The topics whose files were hit. Unknown in runs with real processes. */
  topics?: string[]
}

/** Whether the note tells of damage that may have hit a topic whose name begins with `topic`. */
export function hits({ what, topics }: PeerNote, topic: string): boolean {
  return what === 'lost' && (topics?.some((name) => name.startsWith(topic)) ?? true)
}

/** The texts of `lost` notes after which the peer restarts with a new id. */
export const noDisk = 'it has no disk'
export const wiped = 'its disk was wiped'
export const stateDamaged = 'its state database is damaged'

export interface FaultNote {
  event: FaultEvent
  at: number
  endedAt: number | undefined
}

export interface ReportedEvent {
  peer: string
  at: number
  event: PeerEvent
}

export class History {
  readonly publications: Publication[] = []
  readonly readings: Reading[] = []
  readonly acks: Ack[] = []
  readonly peerNotes: PeerNote[] = []
  readonly faults: FaultNote[] = []
  readonly reported: ReportedEvent[] = []
  readonly groups: GroupHistory
  readonly requests: RequestHistory
  readonly deletions: DeletionHistory
  readonly logs: LogHistory
  readonly logNames: NameHistory
  readonly metadata = new MetadataHistory()
  readonly gateways: GatewayHistory
  readonly work = new WorkHistory()
  readonly kafka: KafkaHistory
  readonly mqtt = new MqttHistory()
  readonly pulsar = new PulsarHistory()
  readonly disks = new DiskHistory()
  /** The partitions of all logs, by their internal topics. */
  readonly partitions = new Map<string, StoredPartition>()
  readonly names = new Map<PeerId, string>()
  /** When the operator first asked to remove each identity. */
  readonly removals = new Map<PeerId, number>()
  confirmed = 0
  delivered = 0
  onPublish: ((publication: Publication) => void) | undefined
  readonly #now: () => number

  constructor(now: () => number) {
    this.#now = now
    this.groups = new GroupHistory(now)
    this.requests = new RequestHistory(now)
    this.deletions = new DeletionHistory(now)
    this.logs = new LogHistory(now)
    this.logNames = new NameHistory(now)
    this.gateways = new GatewayHistory(now)
    this.kafka = new KafkaHistory(now)
  }

  get now(): number {
    return this.#now()
  }

  publish(of: Omit<Publication, 'id' | 'at' | 'outcome'>): Publication {
    const publication: Publication = { ...of, id: this.publications.length, at: this.#now(), outcome: undefined }
    this.publications.push(publication)
    this.onPublish?.(publication)
    return publication
  }

  ended(publication: Publication, outcome: Outcome): void {
    publication.outcome = outcome
    if (outcome.type === 'confirmed') this.confirmed++
  }

  open(of: Pick<Reading, 'peer' | 'topic' | 'name' | 'from' | 'fresh' | 'openedTime'>): Reading {
    const reading: Reading = {
      ...of,
      number: this.readings.length,
      openedAt: this.#now(),
      readyAt: undefined,
      endedAt: undefined,
      failure: undefined,
      deleted: false,
      deliveries: [],
      got: new Map(),
    }
    this.readings.push(reading)
    return reading
  }

  deliver(reading: Reading, of: Omit<Delivery, 'at'>): void {
    this.delivered++
    reading.deliveries.push({ ...of, at: this.#now() })
    if (of.id !== undefined) reading.got.set(of.id, (reading.got.get(of.id) ?? 0) + 1)
  }

  ack(reading: Reading, of: Pick<Ack, 'feed' | 'index' | 'id'>): Ack {
    const ack: Ack = { ...of, reading: reading.number, at: this.#now(), savedAt: undefined }
    this.acks.push(ack)
    return ack
  }

  note(
    peer: string,
    what: PeerNote['what'],
    text = '',
    harmed: Pick<PeerNote, 'file' | 'position' | 'missedBatches' | 'isEvident' | 'topics'> = {},
  ): void {
    this.peerNotes.push({ peer, at: this.#now(), what, text, ...harmed })
  }

  processEnded(peer: string): void {
    for (const reading of this.readings)
      if (reading.peer === peer && reading.endedAt === undefined) reading.endedAt = this.#now()
    this.groups.processEnded(peer)
    this.requests.processEnded(peer)
  }

  fault(event: FaultEvent): FaultNote {
    const note: FaultNote = { event, at: this.#now(), endedAt: undefined }
    this.faults.push(note)
    return note
  }
}
