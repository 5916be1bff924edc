/**
 * Draws and plays the scenarios. A step is drawn from the seed and from the responses so far, so two brokers get the
 * same requests for as long as they give the same responses.
 */
import { isDeepStrictEqual } from 'node:util'
import { type ClassicGroup, classicSteps } from './classic-group.ts'
import { type Consumer, consumerSteps } from './consumer-group.ts'
import { sendInvalid } from './invalid.ts'
import { offsetSteps } from './offsets.ts'
import { fetchEverything, recordSteps } from './records.ts'
import { Run } from './run.ts'
import { type Sharer, shareSteps, startShares } from './share-group.ts'
import { createForRecords, type Topic, topicSteps } from './topics.ts'
import { startProducer, type Transactional, transactionSteps } from './transactions.ts'

const steps = {
  ...topicSteps,
  ...recordSteps,
  ...offsetSteps,
  ...transactionSteps,
  ...classicSteps,
  ...consumerSteps,
  ...shareSteps,
}
const ofGroups = { commit: 1, fetchOffsets: 3, deleteOffsets: 1, deleteGroup: 1, describeGroup: 2, listGroups: 1 }

/** The weights of the steps in each kind of scenario. The seeds take turns among the kinds. */
const kinds: Record<string, Partial<Record<keyof typeof steps, number>>> = {
  records: {
    ...{ produce: 8, produceDamaged: 1, produceToAll: 1, produceWithoutAcks: 2, produceIdempotently: 4 },
    ...{ fetch: 6, fetchAll: 1, listOffsets: 6, deleteRecords: 2, addPartitions: 1, describeProducers: 1 },
  },
  transactions: {
    ...{ produceInTransaction: 10, commitInTransaction: 3, endTransaction: 6, restartProducer: 2, produce: 1 },
    ...{ fetch: 4, fetchAll: 1, listOffsets: 2, fetchOffsets: 3, commit: 1 },
    ...{ describeTransactions: 1, listTransactions: 1, describeProducers: 1 },
  },
  classic: { ...ofGroups, join: 4, leave: 2, rejoin: 2, restart: 1, probe: 6, findCoordinator: 1 },
  consumer: {
    ...ofGroups,
    ...{ joinConsumer: 4, leaveConsumer: 2, restartConsumer: 1, resubscribe: 2, growSubscribed: 1, probeConsumers: 9 },
  },
  administration: {
    ...{ createTopic: 6, deleteTopic: 2, addPartitions: 2, metadata: 3, describeConfigs: 2, alterConfigs: 5 },
    ...{ commit: 2, fetchOffsets: 2, deleteOffsets: 1 },
  },
  shares: { produceShared: 3, fetchShared: 5, acknowledge: 7, probeSession: 2, describeShared: 2, restartShared: 1 },
  invalid: {},
}

export type Trace = Run['trace']

export function kindOf(seed: number): string {
  return Object.keys(kinds)[seed % Object.keys(kinds).length]
}

/** Plays a scenario. If a step fails, the error is the last entry of the trace. */
export async function play(seed: number, addresses: readonly string[], expected?: Trace): Promise<Run> {
  const run = new Run(seed, addresses)
  const kind = kindOf(seed)
  const names = Object.entries(kinds[kind]).flatMap(([name, weight]) => Array(weight).fill(name))
  try {
    const state = await prepare(run, kind)
    if (kind === 'invalid') await sendInvalid(run, state.topics[0])
    if (kind === 'shares') await startShares(run, state)
    for (let left = names.length && run.rng.int(15, 30); left > 0; left--) {
      await steps[run.rng.pick(names)](run, state)
      if (expected !== undefined && firstDifference(run, expected) >= 0) return run
    }
    if (kind === 'records' || kind === 'transactions') await fetchEverything(run, state)
  } catch (error) {
    run.note('failed', error.message)
  } finally {
    const topicNames = ['t0', 't1', 'clock', 'a.b'].map((name) => run.prefix + name)
    await run.send('deleteTopics', { topicNames, timeoutMs: 30_000 }, { version: 5 }).finally(() => run.close())
  }
  return run
}

/** Plays a scenario, and resolves with its first difference from `expected`, or with undefined. */
export async function differenceFrom(expected: Trace, seed: number, addresses: readonly string[]) {
  const run = await play(seed, addresses, expected)
  const at = firstDifference(run, expected)
  if (at < 0 && run.trace.length === expected.length) return undefined
  const history = run.trace.slice(0, at).map((entry, at) => [...entry, run.requests[at]])
  return { seed, at, request: run.requests[at], expected: expected[at], actual: run.trace[at], history }
}

function firstDifference({ trace }: Run, expected: Trace): number {
  return trace.findIndex((entry, at) => !isDeepStrictEqual(entry, expected[at]))
}

async function prepare(run: Run, kind: string) {
  const { rng, prefix } = run
  const state = {
    topics: [] as Topic[],
    group: `${prefix}group`,
    idempotent: { producer: undefined, sent: new Map() },
    producers: [] as Transactional[],
    classic: {
      members: [],
      joined: 0,
      generation: 0,
      leader: '',
      protocolType: rng.pick(['consumer', 'consumer', 'connect']),
    } as ClassicGroup,
    consumers: [] as Consumer[],
    sharer: {} as Sharer,
    assignor: rng.pick([null, 'uniform', 'range']),
  }
  // Kafka creates its internal topics when a client first looks for a coordinator.
  for (const keyType of [0, 1]) await run.send('findCoordinator', { keyType, coordinatorKeys: [state.group] })
  for (const name of ['t0', 't1'].slice(0, rng.int(1, 2)))
    state.topics.push(
      kind === 'administration'
        ? { name: prefix + name, id: 'f'.repeat(32), partitions: 0 }
        : await createForRecords(run, name, kind === 'records'),
    )
  for (const name of kind === 'transactions' ? ['x0', 'x1'].slice(0, rng.int(1, 2)) : []) {
    state.producers.push({ transactionalId: prefix + name, hasKip890: rng.chance(0.5) })
    await startProducer(run, state.producers.at(-1))
  }
  return state
}
