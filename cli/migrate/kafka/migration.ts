/**
 * Moves topics, groups' offsets and schemas from Kafka to Grapevine, or back.
 *
 * - `cluster.ts` and `broker.ts` send requests, and `reading.ts` reads records.
 * - `topics.ts`, `copier.ts`, `groups.ts` and `schemas.ts` each copy one thing, and `compare.ts` verifies records.
 * - Only the sinks (`sink.ts`) differ between the directions.
 */
import { setTimeout as sleep } from 'node:timers/promises'
import { inParallel, raceSignal } from '../../../node/base/async.ts'
import { expecting } from '../../../node/base/tasks.ts'
import { countOf } from '../../output.ts'
import { refusal } from '../ends.ts'
import type { End, Migration, OpenMigration, Plan, Progress, Verification } from '../migration.ts'
import { Cluster, labelOf, placesOf } from './cluster.ts'
import { Copier } from './copier.ts'
import { patiently, Setback } from './failure.ts'
import { commit, compareGroups, type Group } from './groups.ts'
import { NewOffsets } from './new-offsets.ts'
import { offsetsOf } from './reading.ts'
import { type Parts, planOf, verificationOf } from './reports.ts'
import { SameOffsets } from './same-offsets.ts'
import { schemasOf } from './schemas.ts'
import { Setbacks } from './setbacks.ts'
import type { OpenSink } from './sink.ts'
import { type Pair, routesOf, Topics, width } from './topics.ts'

const roundMs = { records: 500, groups: 1_000, schemas: 2_000 }
const namesShownMax = 3

export const open: OpenMigration = async (setting) => {
  checkUrl(setting.source, [])
  checkUrl(setting.destination, setting.destination.isGrapevine ? [] : ['append'])
  const ends = { source: new Cluster(setting.source), destination: new Cluster(setting.destination) }
  const wayBack = { ...ends, folder: setting.folder, appends: setting.destination.query.get('append') === 'true' }
  const openSink: OpenSink = (route) =>
    setting.destination.isGrapevine ? SameOffsets.open(ends, route) : NewOffsets.open(wayBack, route)
  const topics = new Topics(ends, setting)
  const schemas = await schemasOf(setting)
  const migration = new KafkaMigration({ ...ends, setting, topics, schemas, openSink })
  try {
    // No retries here, so that a wrong address fails at once.
    await Promise.all([topics.pairs(), schemas?.missing()])
    return migration
  } catch (error) {
    await migration.close()
    if (!(error instanceof Setback)) throw error
    throw new Error(`${error.message}. Check the address, the login, and whether it needs TLS`, { cause: error })
  }
}

function checkUrl({ name, path, query, scheme, tls, isGrapevine }: End, more: readonly string[]): void {
  const known = ['mechanism', 'registry', ...more]
  const unknown = [...query.keys()].find((key) => !known.includes(key))
  if (unknown !== undefined)
    throw refusal(unknown, `the URL of ${name} has the unknown option ${unknown}: use ${known.join(', ')}`)
  if (!['true', 'false', null].includes(query.get('append'))) throw refusal('append', 'append must be true or false')
  if (path !== '') throw refusal('only', `the URL of ${name} takes no path: choose topics with --only`)
  const usesTls = scheme === 'kafkas' || query.get('registry')?.startsWith('https:')
  if (!isGrapevine && !usesTls && (tls.ca ?? tls.cert) !== undefined)
    throw refusal('tls-ca', 'certificates need TLS: begin the URL with kafkas://')
}

class KafkaMigration implements Migration {
  readonly #parts: Parts
  readonly #setbacks: Setbacks
  readonly #copier: Copier
  #pairs: readonly Pair[] = []

  constructor(parts: Parts) {
    const { warn } = parts.setting
    this.#parts = parts
    this.#setbacks = new Setbacks(warn)
    this.#copier = new Copier({ ...parts, setbacks: this.#setbacks, warn })
  }

  plan(): Promise<Plan> {
    return patiently(() => planOf(this.#parts))
  }

  /** Schemas come first, so that consumers can decode each record that has arrived. */
  async create(): Promise<void> {
    const { topics, schemas } = this.#parts
    await patiently(async () => schemas?.copy())
    await patiently(async () => topics.create(await topics.pairs()))
  }

  async copy(stop: AbortSignal): Promise<void> {
    const failed = new AbortController()
    const ending = AbortSignal.any([stop, failed.signal])
    const repeat = async (step: keyof typeof roundMs, act: () => Promise<void>) => {
      while (!ending.aborted) {
        await this.#setbacks.attempt(step, act)
        await sleep(roundMs[step], undefined, { signal: ending }).catch(expecting('AbortError'))
      }
    }
    const running = Promise.all([
      repeat('records', () => this.#scheduleRecords()),
      repeat('groups', () => this.#copyGroups()),
      repeat('schemas', async () => this.#parts.schemas?.copy()),
      ...Array.from({ length: width }, () => this.#copier.work(ending)),
    ])
    try {
      // An interrupted request is as harmless as a kill, so a stop waits for none.
      await raceSignal(running, stop)
    } catch (error) {
      failed.abort()
      if (!stop.aborted) throw error
    }
  }

  async progress(): Promise<Progress> {
    const { source, destination, topics, schemas } = this.#parts
    const { sinks } = this.#copier
    const pairs = await topics.pairs()
    const places = pairs.flatMap(({ from }) => placesOf(from))
    const groups = await this.#groupsIn(pairs)
    const missing = (await schemas?.missing()) ?? []
    // With the end asked first, only an open transaction can make the stable offset lower.
    const ends = await offsetsOf(source, places, 'end')
    const stables = await offsetsOf(source, places, 'stable')
    const starts = await offsetsOf(source, places, 'start')
    const labels = places.map(labelOf)
    const leftIn = (label: string) =>
      Math.max(0, (ends.get(label) ?? 0) - Math.max(starts.get(label) ?? 0, sinks.get(label)?.position ?? 0))
    const namesOf = (isMeant: (group: Group) => boolean) => groups.filter(isMeant).map(({ name }) => name)
    const lists = {
      [`no leader in ${source.name} for`]: labels.filter((label) => !ends.has(label) || !stables.has(label)),
      [`not yet in step with ${destination.name}:`]: labels.filter((label) => !sinks.has(label)),
      'open transactions in': labels.filter((label) => (stables.get(label) ?? Number.NaN) < (ends.get(label) ?? 0)),
      [`groups that still consume from ${source.name}:`]: namesOf(({ isActive }) => isActive),
      'offsets to copy for': namesOf(({ isActive, isWaiting, stale }) => !isActive && (isWaiting || stale.length > 0)),
      'schemas to copy:': missing,
    }
    const obstacles = Object.entries(lists).flatMap(([text, names]) => (names.length > 0 ? listed(text, names) : []))
    const left = labels.reduce((sum, label) => sum + leftIn(label), 0)
    return { copied: this.#copier.copied, left, obstacles: [...obstacles, ...this.#setbacks.sentences.slice(0, 1)] }
  }

  verify(): Promise<Verification> {
    return verificationOf(this.#parts)
  }

  async close(): Promise<void> {
    await Promise.all([this.#parts.source.close(), this.#parts.destination.close()])
  }

  async #scheduleRecords(): Promise<void> {
    const { topics } = this.#parts
    this.#pairs = await topics.pairs()
    await this.#copier.schedule(this.#pairs.flatMap(routesOf))
    await topics.create(this.#pairs)
  }

  /** A group that fails does not hold back the others. */
  async #copyGroups(): Promise<void> {
    const lagging = (await this.#groupsIn(this.#pairs)).filter(({ stale }) => stale.length > 0)
    const errors: unknown[] = []
    await inParallel(lagging, width, (group) =>
      commit(this.#parts.destination, group).catch((error) => void errors.push(error)),
    )
    if (errors.length > 0) throw errors.find((error) => !(error instanceof Setback)) ?? errors[0]
  }

  #groupsIn(pairs: readonly Pair[]): Promise<Group[]> {
    const topics = new Set(pairs.map(({ from }) => from.name))
    return compareGroups(this.#parts, { sinks: this.#copier.sinks, topics })
  }
}

function listed(text: string, names: readonly string[]): string {
  const others = names.length - namesShownMax
  return `${text} ${names.slice(0, namesShownMax).join(', ')}${others > 0 ? ` and ${countOf(others, 'other')}` : ''}`
}
