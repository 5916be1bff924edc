/** Writes metrics for Prometheus: reads the state of the peer, and takes what was counted. */
import { Counter, collectDefaultMetrics, Gauge, Registry } from 'prom-client'
import { limits } from '../limits.ts'
import type { Snapshot } from '../ports.ts'
import type { PeerEvent, TopicStatus } from '../types.ts'

type Events = ReadonlyMap<PeerEvent['type'], number>

export class Exposition {
  readonly #registry = new Registry()
  readonly #update = this.#describe()

  text(snapshot: Snapshot, events: Events): Promise<string> {
    this.#update(snapshot, events)
    return this.#registry.metrics()
  }

  /** Registers the metrics, and returns a function that updates them. */
  #describe(): (snapshot: Snapshot, events: Events) => void {
    const register = this.#registry
    collectDefaultMetrics({ register })
    // Their names are those of counters, and they count what comes and goes.
    for (const { name } of register.getMetricsAsArray())
      if (name.startsWith('nodejs_active_')) register.removeSingleMetric(name)
    const registers = [register]
    const gauge = <L extends string>(name: string, help: string, ...labelNames: L[]) =>
      new Gauge({ name: `grapevine_${name}`, help, labelNames, registers })
    const counter = <L extends string>(name: string, help: string, ...labelNames: L[]) =>
      new Counter({ name: `grapevine_${name}`, help, labelNames, registers })

    const happened = counter('events_total', 'What happened, as `grapevine up` tells it', 'type')
    const info = gauge('info', 'Which peer this is', 'id', 'version', 'mesh')
    const peersKnown = gauge('peers_known', 'Live peers that are known, but for this one')
    const friends = gauge('friends', 'Peers it is connected to')
    const roundTrip = gauge('friend_round_trip_seconds', 'To each friend and back', 'friend')
    const lacking = gauge(
      'under_replicated',
      'Topics, log partitions and councils with too few copies or voters',
      'kind',
    )
    const topics = gauge('topics', 'Topics of which something is held here')
    const stored = gauge('stored_bytes', 'On disk, or in memory where there is none')
    const sent = counter('network_sent_bytes_total', 'To other peers')
    const received = counter('network_received_bytes_total', 'From other peers')
    const ofTopic = {
      records: gauge('topic_records', 'Held of a topic', 'topic'),
      batches: gauge('topic_batches', 'Held of a topic', 'topic'),
      bytes: gauge('topic_bytes', 'Held of a topic', 'topic'),
      carriers: gauge('topic_carriers', 'Live peers that carry a topic, this one included', 'topic'),
    }
    const appended = counter('topic_appended_records_total', 'That ever came to this peer of a topic', 'topic')
    const lag = gauge('group_lag_records', 'Not done, of a group this peer takes part in', 'topic', 'group')
    const members = gauge('group_members', 'Of a group this peer takes part in', 'topic', 'group')
    const slots = gauge('group_slots_held', 'By this peer', 'topic', 'group')
    const served = gauge('served_info', 'A protocol that this peer serves to programs', 'protocol', 'endpoint')
    const ofClient = ['protocol', 'address', 'client', 'user'] as const
    const connections = gauge('client_connections', 'Open connections of a program', ...ofClient)
    const requests = counter('client_requests_total', 'Of a program to a protocol that is served', ...ofClient)
    const waiting = gauge('client_waiting', 'Requests and consumers that wait for messages', ...ofClient)
    const inFlight = gauge('client_in_flight_records', 'Received by a program, and not settled', ...ofClient)
    const queue = gauge('queue_records', 'Of a queue that is used here', 'queue', 'state')

    return (snapshot, events) => {
      const { status } = snapshot
      for (const [type, count] of events) setTotal(happened, { type }, count)
      info.set({ id: status.id, version: status.version, mesh: status.mesh }, 1)
      peersKnown.set(status.peersKnown)
      friends.set(status.friends)
      topics.set(status.topics)
      for (const kind of ['topic', 'log', 'council'])
        lacking.set({ kind }, snapshot.shortfalls.filter((each) => each.kind === kind).length)
      stored.set(status.bytes.stored)
      setTotal(sent, {}, status.bytes.sent)
      setTotal(received, {}, status.bytes.received)
      for (const each of [roundTrip, ...Object.values(ofTopic), appended, lag, members, slots, queue]) each.reset()
      for (const { id, rttMs } of snapshot.friends) if (rttMs !== undefined) roundTrip.set({ friend: id }, rttMs / 1000)
      for (const each of largest(snapshot.topics)) {
        const of = { topic: each.name }
        for (const [name, metric] of Object.entries(ofTopic)) metric.set(of, each[name as keyof typeof ofTopic])
        setTotal(appended, of, each.endOffset)
      }
      for (const each of snapshot.groups) {
        const of = { topic: each.topic, group: each.name }
        lag.set(of, each.lag)
        members.set(of, each.members.length)
        slots.set(of, each.members.find(({ peer }) => peer === status.id)?.slots ?? 0)
      }
      for (const each of snapshot.queues) {
        queue.set({ queue: each.name, state: 'ready' }, each.ready)
        queue.set({ queue: each.name, state: 'in_flight' }, each.inFlight)
        queue.set({ queue: each.name, state: 'delayed' }, each.delayed)
      }
      for (const each of [served, connections, requests, waiting, inFlight]) each.reset()
      for (const { protocol, endpoint, clients } of status.serves ?? []) {
        served.set({ protocol, endpoint }, 1)
        for (const { address, name, user = '', ...client } of clients) {
          const of = { protocol, address, client: name, user }
          connections.set(of, client.connections)
          setTotal(requests, of, client.requests)
          waiting.set(of, client.waiting)
          inFlight.set(of, client.inFlight)
        }
      }
    }
  }
}

/** The library offers no way to set a counter. */
function setTotal<L extends string>(counter: Counter<L>, labels: Partial<Record<L, string>>, total: number): void {
  counter.remove(labels)
  counter.inc(labels, total)
}

function largest(topics: readonly TopicStatus[]): TopicStatus[] {
  const held = topics.filter(({ held }) => held !== 'none')
  return held.sort((a, b) => b.bytes - a.bytes).slice(0, limits.metricsTopicsMax)
}
