/** Renders the Prometheus metrics from a snapshot of the peer and from the counts of its events. */
import { Counter, collectDefaultMetrics, Gauge, Registry } from 'prom-client'
import { limits } from '../../base/limits.ts'
import type { Snapshot } from '../../base/ports.ts'
import type { PeerEvent, TopicStatus } from '../../base/types.ts'
import { inventoryText } from './inventory-text.ts'

type Events = ReadonlyMap<PeerEvent['type'], number>

export class Exposition {
  readonly #registry = new Registry()
  readonly #update = this.#describe()

  async text(snapshot: Snapshot, events: Events): Promise<string> {
    this.#update(snapshot, events)
    return `${await this.#registry.metrics()}\n${inventoryText(snapshot)}`
  }

  /** Registers the metrics, and returns a function that updates them. */
  #describe(): (snapshot: Snapshot, events: Events) => void {
    const register = this.#registry
    collectDefaultMetrics({ register })
    const registers = [register]
    // Some default metrics are gauges with the name of a counter (`_total`), and some count only from the first scrape.
    for (const { name } of register.getMetricsAsArray())
      if (/^(nodejs_active|process_cpu)_/.test(name)) register.removeSingleMetric(name)
    const cpuSeconds = (kind: string, help: string) =>
      new Counter({ name: `process_cpu_${kind}seconds_total`, help: `${help} time since the start`, registers })
    const cpu = [cpuSeconds('user_', 'User CPU'), cpuSeconds('system_', 'System CPU'), cpuSeconds('', 'Total CPU')]
    const gauge = <L extends string>(name: string, help: string, ...labelNames: L[]) =>
      new Gauge({ name: `grapevine_${name}`, help, labelNames, registers })
    const counter = <L extends string>(name: string, help: string, ...labelNames: L[]) =>
      new Counter({ name: `grapevine_${name}`, help, labelNames, registers })

    const happened = counter('events_total', 'Events of this peer, by type', 'type')
    const info = gauge('info', 'The identity and version of this peer', 'id', 'version', 'mesh')
    const peersKnown = gauge('peers_known', 'Live peers that this peer knows, not counting itself')
    const friends = gauge('friends', 'Peers that this peer is connected to')
    const roundTrip = gauge('friend_round_trip_seconds', 'Round-trip time to each connected peer', 'friend')
    const lacking = gauge(
      'under_replicated',
      'Topics, log partitions and councils with missing replicas or voters',
      'kind',
    )
    const topics = gauge('topics', 'Topics of which this peer stores records')
    const stored = gauge('stored_bytes', 'Bytes stored on disk, or in memory for a peer without a data directory')
    const sent = counter('network_sent_bytes_total', 'Bytes sent to other peers')
    const received = counter('network_received_bytes_total', 'Bytes received from other peers')
    const alone = counter('confirmed_alone_records_total', 'Records confirmed without a copy on another member')
    const removed = counter('retention_removed_records_total', 'Records of topics removed for age, size or memory')
    const ofTopic = {
      records: gauge('topic_records', 'Records of a topic stored on this peer', 'topic'),
      batches: gauge('topic_batches', 'Batches of a topic stored on this peer', 'topic'),
      bytes: gauge('topic_bytes', 'Bytes of a topic stored on this peer', 'topic'),
      carriers: gauge('topic_carriers', 'Live replicas of a topic, including this peer', 'topic'),
    }
    const appended = counter(
      'topic_appended_records_total',
      'Records of a topic that this peer has ever stored',
      'topic',
    )
    const served = gauge('served_info', 'A protocol that this peer serves to clients', 'protocol', 'endpoint')
    const ofClient = ['protocol', 'address', 'client', 'user'] as const
    const connections = gauge('client_connections', 'Open connections of a client', ...ofClient)
    const requests = counter('client_requests_total', 'Requests that a client has made', ...ofClient)
    const waiting = gauge('client_waiting', 'Requests and consumers of a client that wait for messages', ...ofClient)
    const inFlight = gauge('client_in_flight_records', 'Unacknowledged messages of a client', ...ofClient)

    return (snapshot, events) => {
      const { status } = snapshot
      const { user, system } = process.cpuUsage()
      for (const [at, micros] of [user, system, user + system].entries()) setTotal(cpu[at] as Counter, {}, micros / 1e6)
      for (const [type, count] of events) setTotal(happened, { type }, count)
      info.set({ id: status.id, version: status.version, mesh: status.mesh }, 1)
      peersKnown.set(status.peersKnown)
      friends.set(status.friends)
      topics.set(status.topics)
      for (const kind of ['topic', 'log', 'council'])
        lacking.set({ kind }, snapshot.shortfalls.filter((each) => each.kind === kind).length)
      stored.set(status.bytes.stored)
      setTotal(alone, {}, status.confirmedAlone ?? 0)
      setTotal(removed, {}, status.removedByRetention ?? 0)
      setTotal(sent, {}, status.bytes.sent)
      setTotal(received, {}, status.bytes.received)
      for (const each of [roundTrip, ...Object.values(ofTopic), appended]) each.reset()
      // The clock counts whole milliseconds, so a shorter round trip is rounded up instead of being reported as 0.
      for (const { id, rttMs } of snapshot.friends)
        if (rttMs !== undefined) roundTrip.set({ friend: id }, Math.max(1, rttMs) / 1000)
      for (const each of largest(snapshot.topics)) {
        const of = { topic: each.name }
        for (const [name, metric] of Object.entries(ofTopic)) metric.set(of, each[name as keyof typeof ofTopic])
        setTotal(appended, of, each.endOffset)
      }
      for (const each of [served, connections, requests, waiting, inFlight]) each.reset()
      for (const { protocol, endpoint, clients } of status.serves ?? []) {
        served.set({ protocol, endpoint }, 1)
        for (const { address, name, user = '', ...client } of clients) {
          const of = { protocol, address, client: name, user }
          // A client can use several listeners of a protocol.
          connections.inc(of, client.connections)
          requests.inc(of, client.requests)
          waiting.inc(of, client.waiting)
          inFlight.inc(of, client.inFlight)
        }
      }
    }
  }
}

/** prom-client cannot set a counter to a value, so the counter is removed and incremented again. */
function setTotal<L extends string>(counter: Counter<L>, labels: Partial<Record<L, string>>, total: number): void {
  counter.remove(labels)
  counter.inc(labels, total)
}

function largest(topics: readonly TopicStatus[]): TopicStatus[] {
  const held = topics.filter(({ held }) => held !== 'none')
  return held.sort((a, b) => b.bytes - a.bytes).slice(0, limits.metricsTopicsMax)
}
