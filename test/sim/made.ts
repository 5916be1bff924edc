/** A history made by hand for tests of judges: a healthy run of two peers, in which a test breaks one thing. */
import type { FeedId, PeerId, TopicName } from '../../node/base/types.ts'
import { type Evidence, emptyEvidence, type PeerView } from '../../sim/check/judge.ts'
import { type Attributes, History, type Publication, type Reading } from '../../sim/history.ts'
import type { GroupPlan, Plan } from '../../sim/plan.ts'
import type { GroupDelivery, GroupSession } from '../../sim/workload/group/history.ts'

const feed = 'f'.repeat(32) as FeedId
const publisher = '12D3KooWa' as PeerId

const plan: Plan = {
  seed: 1,
  peers: [
    { name: 'a', join: [] },
    { name: 'b', join: ['a'] },
  ],
  quality: { delayMs: 1, jitterMs: 0, bytesPerSecond: 1e6 },
  workload: { kinds: ['pubsub'], publishers: [], readers: [], hostile: [] },
  timeline: [],
  safetyMs: 1_000,
  livenessMs: 1_000,
}

const consumer = { startMs: 0, concurrency: 1, workMs: 0, nacks: 0, hangs: 0, extends: 0, drains: [], awayMs: 0 }

const group: GroupPlan = {
  topic: 't',
  name: 'g',
  type: 'key-shared',
  leaseMs: 5_000,
  maxReceives: 3,
  from: 'earliest',
  consumers: ['a', 'b'].map((peer) => ({ peer, ...consumer })),
}

export class Made {
  now = 0
  readonly history = new History(() => this.now)
  readonly evidence: Evidence = emptyEvidence(plan, this.history)

  constructor() {
    for (const name of ['a', 'b']) this.evidence.views.set(name, viewOf(name))
  }

  /** Publishes the next record of `a`'s feed, and confirms it. */
  publish(copies = 1, attributes?: Attributes): Publication {
    const about = { topic: 't', peer: 'a', publisher, key: undefined, bytes: 20, ...(attributes && { attributes }) }
    const publication = this.history.publish(about)
    const index = publication.id
    this.history.ended(publication, { type: 'confirmed', at: this.now, feed, seq: index + 1, index, copies })
    return publication
  }

  read(of: Partial<Pick<Reading, 'peer' | 'name' | 'from' | 'fresh' | 'openedTime'>> = {}): Reading {
    const reading = this.history.open({
      peer: 'b',
      topic: 't',
      name: undefined,
      from: 'earliest',
      fresh: false,
      openedTime: 0,
      ...of,
    })
    reading.readyAt = this.now
    return reading
  }

  /** `a` deletes the topic, at `time` by its clock, and `peers` hear of it. */
  delete(time: number, peers = ['a', 'b'], name = 'gone/t'): void {
    const { deletions } = this.history
    const call = deletions.call({ entry: name, peer: 'a', by: publisher })
    const entry = { name, time, tick: 0, value: '', author: publisher, bytes: Buffer.from(`${name} ${time}`) }
    for (const peer of peers) {
      deletions.learn(peer, entry)
      const view = this.evidence.views.get(peer)
      if (view !== undefined) view.registry = new Map([...view.registry, [name, entry]])
    }
    deletions.end(call)
  }

  /** Begins a group of `a` and `b`, long ago. */
  share(of: Partial<GroupPlan> = {}): GroupSession[] {
    const { plan } = this.evidence
    this.evidence.plan = { ...plan, workload: { ...plan.workload, groups: [{ ...group, ...of }] } }
    const sessions = ['a', 'b'].map((peer) => this.history.groups.begin(peer, 't/g'))
    this.now = 60_000
    for (const session of sessions) session.status = { lag: 0 }
    return sessions
  }

  /** Lets `a` respond to `b`, since long ago. */
  request(): void {
    const { plan } = this.evidence
    const responder = { peer: 'a', startMs: 0, concurrency: 1, workMs: 0, fails: 0, closes: [], awayMs: 0 }
    const asker = { peer: 'b', startMs: 0, everyMs: 1_000, timeoutMs: 5_000 }
    const requests = [{ topic: 't', responders: [responder], askers: [asker] }]
    this.evidence.plan = { ...plan, workload: { ...plan.workload, requests } }
    this.history.requests.respond({ topic: 't', peer: 'a' })
    this.now = 60_000
  }

  hand(session: GroupSession | undefined, id: number, of: Partial<GroupDelivery> = {}): GroupDelivery {
    const until = this.now + group.leaseMs
    const usual = { id, feed, index: id, unit: 'k', attempt: 1, token: 1, until, wrong: undefined }
    return this.history.groups.hand({ session: session as GroupSession, ...usual, ...of })
  }

  ack(delivery: GroupDelivery, how: 'ack' | 'nack' = 'ack', refused?: string): void {
    Object.assign(this.history.groups.settle(delivery, how), { endedAt: this.now, refused })
  }

  deliver(reading: Reading, id: number, index = id): void {
    this.history.deliver(reading, { id, feed, index, offset: index, publisher, time: 0, wrong: undefined })
  }
}

export function viewOf(peer: string, records = 0): PeerView {
  const topic = {
    name: 't' as TopicName,
    held: 'carry' as const,
    because: ['subscribed' as const],
    feeds: 1,
    batches: records,
    records,
    bytes: 0,
    startOffset: 0,
    endOffset: records,
    carriers: 2,
  }
  return { peer, id: peer as PeerId, friends: 1, topics: [topic], timers: 10, registry: new Map() }
}
