/** Generates the `deletion` workload. The topic `notes` is used again after its deletion, and `drafts` is not. */
import type { DeleterPlan, PublisherPlan, ReaderPlan, WorkloadPlan } from '../../plan.ts'
import type { Rng } from '../../world/random.ts'
import { drawConsumer } from '../group/draw.ts'

const [notes, drafts, mail, work] = ['notes', 'drafts', 'mail', 'work']

export function drawDeletions(
  random: Rng,
  names: readonly string[],
  safetyMs: number,
): Required<Pick<WorkloadPlan, 'publishers' | 'readers' | 'groups' | 'deleters'>> {
  const some = (most: number) => random.sample(names, random.int(1, Math.min(most, names.length)))
  const within = (from: number, to: number) => random.int(Math.round(from * safetyMs), Math.round(to * safetyMs))
  const publishers = (topic: string, untilMs: number) =>
    some(3).map(
      (peer): PublisherPlan => ({
        peer,
        topic,
        fromMs: random.int(0, 3_000),
        untilMs,
        everyMs: random.int(300, 1_500),
        burst: random.pick([1, 1, 5]),
        bytesMin: 20,
        bytesMax: random.pick([200, 2_000]),
        confirm: random.chance(0.8) ? 'auto' : random.int(0, 2),
      }),
    )
  const readers = (topic: string, of: Partial<ReaderPlan> = {}) =>
    some(3).map((peer): ReaderPlan => {
      const from = random.chance(0.7) ? 'earliest' : 'latest'
      return { peer, topic, from, startMs: random.int(0, 3_000), ...of }
    })
  const deleters = (count: number, of: Omit<DeleterPlan, 'peer' | 'atMs'>, to = 0.95) =>
    Array.from({ length: count }, (): DeleterPlan => ({ peer: random.pick(names), atMs: within(0.1, to), ...of }))

  const consumers = random.chance(0.4) ? some(3) : []
  const group = {
    topic: notes,
    name: work,
    type: random.pick(['shared', 'key-shared'] as const),
    leaseMs: random.pick([1_000, 5_000]),
    maxReceives: 20,
    from: 'earliest' as const,
    consumers: consumers.map((peer) => drawConsumer(random, peer, safetyMs, undefined)),
  }
  const isGrouped = consumers.length > 0
  const lastUseMs = within(0.4, 0.7)
  return {
    publishers: [...publishers(notes, safetyMs), ...publishers(drafts, lastUseMs)],
    readers: [
      ...readers(notes),
      ...readers(notes, { name: mail, from: 'earliest', acks: random.pick([0.5, 1]) }),
      ...readers(drafts, { endMs: lastUseMs }),
    ],
    groups: isGrouped ? [group] : [],
    deleters: [
      ...deleters(random.int(1, 4), { topic: notes }),
      ...deleters(random.int(0, 2), { topic: notes, subscription: mail }),
      ...deleters(isGrouped ? random.int(0, 2) : 0, { topic: notes, group: work }),
      ...deleters(random.int(0, 1), { topic: drafts }, 0.4),
      // Use two deleters, because one peer may be down at its scheduled time.
      ...random
        .sample(names, 2)
        .map((peer) => ({ peer, topic: drafts, atMs: random.int(lastUseMs + 1, Math.round(0.98 * safetyMs)) })),
    ],
  }
}
