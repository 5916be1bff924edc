/** The plan and the verification of a migration. Both only read. */
import { inParallel } from '../../../node/base/async.ts'
import type { Plan, Setting, Verification } from '../migration.ts'
import { labelOf, placesOf } from './cluster.ts'
import { compareRecords } from './compare.ts'
import { requireNoConflict } from './copier.ts'
import { patiently, Setback } from './failure.ts'
import { compareGroups, listGroups } from './groups.ts'
import { offsetsOf } from './reading.ts'
import type { Schemas } from './schemas.ts'
import type { Ends, OpenSink, Sink } from './sink.ts'
import { isIncomplete, type Pair, routesOf, type Topics, width } from './topics.ts'

export interface Parts extends Ends {
  readonly setting: Setting
  readonly topics: Topics
  readonly schemas: Schemas | undefined
  readonly openSink: OpenSink
}

/** Rejects if a topic or a schema at the destination is in the way. */
export async function planOf(parts: Parts): Promise<Plan> {
  const { source, topics, schemas } = parts
  const pairs = await topics.pairs()
  for (const pair of pairs) topics.checkPartitions(pair)
  const sinks = await sinksOf(parts, pairs)
  for (const sink of sinks.values()) requireNoConflict(sink)
  await schemas?.check()
  const places = pairs.flatMap(({ from }) => placesOf(from))
  const [starts, ends] = await Promise.all([offsetsOf(source, places, 'start'), offsetsOf(source, places, 'end')])
  if (starts.size < places.length || ends.size < places.length)
    throw new Setback(`${source.name} has a partition without a running leader`)
  const leftIn = (label: string) =>
    Math.max(0, (ends.get(label) ?? 0) - Math.max(starts.get(label) ?? 0, sinks.get(label)?.position ?? 0))
  const groups = await compareGroups(parts, { sinks, topics: new Set(pairs.map(({ from }) => from.name)) })
  return {
    creates: [
      ...((await schemas?.missing()) ?? []).map((name) => ({ kind: 'schema', name })),
      ...pairs.filter(isIncomplete).map(({ from, to }) => ({ kind: to ? 'partitions of' : 'topic', name: from.name })),
      ...groups
        .filter(({ isWaiting, stale }) => isWaiting || stale.length > 0)
        .map(({ name }) => ({ kind: 'offsets of group', name })),
    ],
    copies: pairs.map(({ from }) => ({
      name: from.name,
      messages: placesOf(from).reduce((sum, place) => sum + leftIn(labelOf(place)), 0),
    })),
    skips: await skipsOf(parts, pairs),
  }
}

async function skipsOf({ source, setting, topics, schemas }: Parts, pairs: readonly Pair[]): Promise<Plan['skips']> {
  const skips: Plan['skips'][number][] = []
  await inParallel(pairs, width, async (pair) => void skips.push(...(await topics.skipsOf(pair))))
  skips.sort((a, b) => a.what.localeCompare(b.what))
  for (const { name, isShare } of await listGroups(source))
    if (isShare) skips.push({ what: `share group ${name}`, why: 'its progress is not copied' })
  if (schemas === undefined) skips.push({ what: 'schemas', why: 'to copy them, add ?registry=URL to the URL' })
  skips.push({ what: 'users, ACLs and quotas', why: `not copied: create them in ${setting.destination.name}` })
  return skips
}

export async function verificationOf(parts: Parts): Promise<Verification> {
  const { destination, topics, schemas } = parts
  const pairs = await patiently(() => topics.pairs())
  const sinks = await patiently(() => sinksOf(parts, pairs))
  const differences: Verification['differences'][number][] = []
  const add = (name: string, sentences: readonly string[]) =>
    differences.push(...sentences.map((what) => ({ name, what })))
  await inParallel(pairs, width, async (pair) => {
    const { from, to } = pair
    const name = `topic ${from.name}`
    if (to === undefined) add(name, [`${destination.name} lacks it`])
    else add(name, await patiently(() => topics.differencesOf(pair)))
    if (to !== undefined && to.leaders.length !== from.leaders.length)
      add(name, [`its partitions are ${to.leaders.length} in ${destination.name} instead of ${from.leaders.length}`])
  })
  let messages = 0
  await inParallel(sinks, width, async ([label, sink]) => {
    const compared = await compareRecords(parts, sink)
    messages += compared.records
    add(label, [...compared.differences, ...(sink.conflict === undefined ? [] : [sink.conflict])])
  })
  const names = new Set(pairs.map(({ from }) => from.name))
  for (const { name, stale } of await patiently(() => compareGroups(parts, { sinks, topics: names })))
    for (const { topic, partition, offset, found } of stale) {
      const what = found === offset ? 'other metadata' : `${found ?? 'no offset'} instead of ${offset}`
      add(`group ${name}`, [`${destination.name} has ${what} for ${topic}/${partition}`])
    }
  differences.push(...(await patiently(async () => (await schemas?.differences()) ?? [])))
  return { messages, differences: differences.sort((a, b) => a.name.localeCompare(b.name)) }
}

async function sinksOf({ openSink }: Parts, pairs: readonly Pair[]): Promise<Map<string, Sink>> {
  const sinks = new Map<string, Sink>()
  await inParallel(pairs.flatMap(routesOf), width, async (route) => {
    sinks.set(labelOf(route.from), await openSink(route))
  })
  return sinks
}
