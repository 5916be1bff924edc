/**
 * The coordinator keeps the state that spans partitions: the members and offsets of Kafka's groups, and transactions.
 * The state is stored in one internal log with one partition, and the leader of that partition is the coordinator. Any
 * peer calls it with `ask`. See docs/internals/logs.md.
 *
 * - `state.ts` has the operations, and `journal.ts` stores their changes.
 * - `classic-group.ts` and `assigned-group.ts` are the two kinds of group, and `offsets.ts` has their offsets.
 * - `share-groups.ts` has the members of share groups.
 * - `transactions.ts` commits and aborts transactions.
 * - `takeover.ts` merges two coordinators when their clusters meet.
 */

import { GrapevineError } from '../../base/errors.ts'
import { limits } from '../../base/limits.ts'
import { diskErrors, expecting } from '../../base/tasks.ts'
import type { TopicName } from '../../base/types.ts'
import { NamePattern, patternWork } from '../../base/wire/name-pattern.ts'
import { nameOf, namespaceOf, storedNameOf } from '../../base/wire/namespace.ts'
import { coordinatorLog as logName, logTopicOf } from '../../base/wire/topic.ts'
import { TurnRefused, type Turns } from '../log/access/turns.ts'
import type { LogEntry } from '../log/catalog/entries.ts'
import type { LogContext } from '../log/context.ts'
import type { LeaderCall, Replica, Ticket } from '../log/contract.ts'
import type { Subscription } from './assigned-group.ts'
import { Journal } from './journal.ts'
import { placeOf } from './member.ts'
import { type CoordinatorRefusal, CoordinatorRefused, refuse } from './refusal.ts'
import { CoordinatorState, type StateParts } from './state.ts'
import { subjectsOf } from './subjects.ts'
import { Handover, handoverCall, isSuperseded, sealKey, Takeover } from './takeover.ts'

export type Operation = Exclude<keyof CoordinatorState, 'tick' | 'adopt' | 'isSaved'>
export type RequestOf<O extends Operation> = Parameters<CoordinatorState[O]>[0]
export type AnswerOf<O extends Operation> = Awaited<ReturnType<CoordinatorState[O]>>

type Outcome = { answer: unknown } | { refusal: CoordinatorRefusal } | { isOutdated: true }

interface Asked {
  readonly operation: Operation
  readonly request: unknown
  readonly ticket?: Ticket | undefined
}

interface Running {
  readonly partition: Replica
  readonly journal: Journal
  readonly takeover: Takeover
  readonly loading: Promise<CoordinatorState | undefined>
  state?: CoordinatorState | undefined
}

const operationCall: LeaderCall<Asked, Outcome> = { name: 'coordinate' }
/**
 * These frequent operations are answered without a commit if nothing has changed. A coordinator that no longer hears a
 * majority must commit for them too, so it stops answering before another voter can replace it.
 */
const unconfirmed: readonly Operation[] = [
  'heartbeat',
  'beat',
  'shareBeat',
  'addPartitions',
  'latestTransaction',
  'groupsOn',
]
/** These operations wait for a takeover, because they depend on the superseded coordinator's state. */
const afterTakeover: readonly Operation[] = [
  'offsets',
  'commit',
  'startProducer',
  'addPartitions',
  'commitInTransaction',
  'endTransaction',
]

/** Returns the name under which the coordinator knows a group or a transactional id. */
export function coordinatedNameOf(namespace: string, name: string): string {
  return `${encodeURIComponent(namespace)}/${name}`
}

export type CoordinatorContext = LogContext & { readonly coordination: Coordination }

export class Coordination {
  readonly #logs: LogContext
  #creating: Promise<LogEntry> | undefined
  #running: Running | undefined
  #requests = 0

  constructor(logs: LogContext) {
    this.#logs = logs
    logs.calls.serve(operationCall, (partition, asked) => this.#run(partition, asked))
    const handover = new Handover(() => this.#newPublisher())
    logs.calls.serve(handoverCall, (partition, { from }) => {
      if (!isSuperseded(logs, logs.entries.ofTopic(partition.topic))) return undefined
      if (this.#running?.partition === partition) this.#stop()
      return handover.page(partition, from)
    })
  }

  /** Whether any peer has ever used the coordinator. */
  get exists(): boolean {
    return this.#logs.entries.find(logName) !== undefined
  }

  /** Moving the coordinator gains nothing, and repeats the requests that are in progress. */
  runsOn(topic: TopicName): boolean {
    return this.#logs.entries.ofTopic(topic)?.name === logName
  }

  /** Creates the coordinator's log if necessary, and returns its only partition. Rejects with `NoMajority`. */
  async open(): Promise<TopicName> {
    const known = this.#logs.entries.find(logName)
    if (known !== undefined) return logTopicOf(known.id, 0)
    const settings = { partitions: 1, replicas: 3, keyIndex: false } as const
    this.#creating ??= this.#logs
      .create(logName, { settings, isGiven: false, codec: 'bytes', change: { compact: true } })
      .finally(() => {
        this.#creating = undefined
      })
    return logTopicOf((await this.#creating).id, 0)
  }

  /**
   * Rejects with `CoordinatorRefused`. After `NoMajority` or `TurnRefused`, the operation may still have taken effect.
   * `turns` belongs to the client's connection, if the client may go on through another connection.
   */
  async ask<O extends Operation>(
    operation: O,
    request: RequestOf<O>,
    timeoutMs: number = limits.coordinatorCallMs,
    turns?: Turns,
  ): Promise<AnswerOf<O>> {
    const { calls, steady, blocks } = this.#logs
    const topic = await this.open()
    const endsAt = steady.now() + timeoutMs
    // A call can reach the coordinator twice. Starting a producer is the only operation that needs an id to notice
    // that.
    const sent = operation === 'startProducer' ? { requestId: this.#newRequestId(), ...request } : request
    const send = async (ticket?: Ticket) => {
      const said = await calls.ask(topic, operationCall, { operation, request: sent, ticket }, endsAt - steady.now())
      if ('isOutdated' in said) throw new TurnRefused()
      return said
    }
    const issue = () => blocks.issue(topic, Math.min(timeoutMs, limits.coordinatorCallMs))
    const asking = turns && subjectsOf(operation, request).length > 0 ? turns.run(topic, { issue, send }) : send()
    // A coordinator's log is deleted only after another coordinator has taken over.
    const outcome = await asking.catch(expecting('NoLog'))
    if (outcome === undefined) return this.ask(operation, request, endsAt - steady.now(), turns)
    return 'refusal' in outcome ? refuse(outcome.refusal) : (outcome.answer as AnswerOf<O>)
  }

  /** Returns a random producer id. With 52 bits, a collision among the producers of one partition is negligible. */
  newProducer(): number {
    const bytes = Buffer.from(this.#logs.random.bytes(8))
    return (bytes.readUInt32BE(0) >>> 12) * 2 ** 32 + bytes.readUInt32BE(4)
  }

  /** Call this every `limits.logTickMs`. A new coordinator must finish transactions even if no client calls it. */
  tick(): void {
    const entry = this.#logs.entries.find(logName)
    const partition = entry && this.#logs.partition(logTopicOf(entry.id, 0))
    if (!partition?.isLeading) {
      this.#stop()
      return
    }
    const { state, takeover } = this.#runningOn(partition)
    state?.tick()
    if (state !== undefined) takeover.look()
  }

  /** Closes the journal, so that an operation that is still waiting cannot change a superseded coordinator's state. */
  #stop(): void {
    this.#running?.journal.close()
    this.#running = undefined
  }

  #newRequestId(): string {
    const { me, clock } = this.#logs
    return `${me.slice(-8)}/${clock.now()}/${this.#requests++}`
  }

  #newPublisher(): string {
    return Buffer.from(this.#logs.random.bytes(8)).toString('hex')
  }

  async #run(partition: Replica, { operation, request, ticket }: Asked): Promise<Outcome | undefined> {
    if (this.#logs.entries.ofTopic(partition.topic) !== this.#logs.entries.find(logName)) return undefined
    const { journal, loading, takeover } = this.#runningOn(partition)
    const state = await loading
    if (state === undefined || !journal.isCurrent || typeof state[operation] !== 'function') return undefined
    takeover.look()
    if (afterTakeover.includes(operation) && takeover.isAwaited) return undefined
    if (ticket && !partition.enter(ticket, subjectsOf(operation, request as never))) return { isOutdated: true }
    let outcome: Outcome
    try {
      outcome = { answer: await state[operation](request as never) }
    } catch (error) {
      if (!(error instanceof CoordinatorRefused)) throw error
      outcome = { refusal: error.refusal }
    }
    // A heartbeat depends only on its own group, so it does not wait for the commits of other requests.
    const isHeartbeat = operation === 'heartbeat' || operation === 'beat' || operation === 'shareBeat'
    const isPending = isHeartbeat ? !state.isSaved(request as { group: string }) : journal.isDirty
    const isSure = unconfirmed.includes(operation) && this.#logs.hearsMajority(partition)
    if (isPending || 'refusal' in outcome || !isSure) await journal.confirmed()
    return journal.isCurrent ? outcome : undefined
  }

  #runningOn(partition: Replica): Running {
    if (this.#running?.partition === partition && this.#running.journal.isCurrent) return this.#running
    this.#stop()
    const journal = new Journal(partition, this.#newPublisher())
    const takeover = new Takeover(this.#logs, journal, (records, log) => running.state?.adopt(records, log))
    const load = async () => {
      const records = await journal.load().catch(this.#logs.clock.tasks.reporting('load the coordinator', diskErrors))
      // The log is superseded, although this peer has not learned of the older log yet.
      if (records?.has(sealKey)) return undefined
      running.state = records && new CoordinatorState(this.#stateParts(), journal, records)
      if (records === undefined && this.#running === running) {
        this.#running = undefined
        // A damaged batch cannot be repaired once the other replicas have compacted it away.
        partition.handOver()
      }
      return running.state
    }
    const running: Running = { partition, journal, takeover, loading: load() }
    this.#running = running
    return running
  }

  #stateParts(): StateParts {
    const { clock, steady, entries, blocks } = this.#logs
    return {
      clock,
      steady,
      newProducer: () => this.newProducer(),
      hasLog: (id) => entries.ofTopic(logTopicOf(id, 0)) !== undefined,
      logsVersion: () => entries.version,
      logsOf: (group, subscription) =>
        this.#logsOf(decodeURIComponent(group.slice(0, group.indexOf('/'))), subscription),
      append: async (key, marker) => {
        const { log, partition } = placeOf(key)
        const topic = logTopicOf(log, partition)
        // The registry entry of a new log may still be on its way, so wait before taking the log for deleted.
        if (!(await this.#logs.naming.awaitId(log))) throw new GrapevineError('NoLog', 'the log was deleted', { log })
        return blocks.append(topic, marker, limits.confirmTimeoutMs)
      },
    }
  }

  #logsOf(namespace: string, { names, pattern, readable, acls }: Subscription): Map<string, number> {
    const { entries } = this.#logs
    const named = names.flatMap((name) => entries.find(storedNameOf(namespace, name) ?? '') ?? [])
    const [wanted, permitted] =
      pattern === '' ? [] : [patternOf(`^(?:${pattern})$`), patternOf(readable ?? '^', limits.permissionCharsMax)]
    const isIn = (list: readonly string[] | undefined, name: string) =>
      list?.some((each) => (each.endsWith('*') ? name.startsWith(each.slice(0, -1)) : each === name))
    const mayRead = (name: string) =>
      !isIn(acls?.denied, name) && (permitted?.matches(name) || isIn(acls?.allowed, name))
    const work = patternWork(() => refuse('invalid-pattern'))
    const isSelected = (entry: LogEntry) =>
      entry.name !== logName &&
      entries.find(entry.name) === entry &&
      namespaceOf(entry.name) === namespace &&
      wanted?.matches(nameOf(entry.name), work) &&
      mayRead(nameOf(entry.name))
    const selected = pattern === '' ? [] : entries.all().filter(isSelected)
    return new Map([...named, ...selected].map(({ id, partitions }) => [id, partitions]))
  }
}

function patternOf(text: string, charsMax?: number): NamePattern {
  try {
    return new NamePattern(text, charsMax)
  } catch {
    // The pattern comes from a client, which learns from the refusal that the pattern cannot be compiled.
    return refuse('invalid-pattern')
  }
}
