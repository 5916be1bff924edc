/** Copies schemas with their ids and versions, and each subject's compatibility level and mode. */
import { inParallel } from '../../../node/base/async.ts'
import { endpointOf, refusal } from '../ends.ts'
import type { Setting, Verification } from '../migration.ts'
import { Registry, type Version, versionLabelOf } from './registry.ts'
import { width } from './topics.ts'

const passwordVariable = 'GRAPEVINE_MIGRATE_REGISTRY_PASSWORD'

type Versions = ReadonlyMap<string, Version>

/** Resolves with undefined if the URL names no registry. Rejects with `InvalidOption`. */
export async function schemasOf({ source, destination, peer }: Setting): Promise<Schemas | undefined> {
  const [own, other] = source.isGrapevine ? [source, destination] : [destination, source]
  const given = other.query.get('registry')
  if (given === null) return undefined
  const url = URL.parse(given)
  if (url === null || !/^https?:$/.test(url.protocol))
    throw refusal('registry', 'registry takes a URL, such as ?registry=http://HOST:8081')
  const endpoint = own.query.get('registry') ?? (await endpointOf(peer, 'schema-registry', own.hosts[0]))
  const ownUrl = URL.parse(endpoint ?? '')
  if (ownUrl === null)
    throw refusal('registry', 'the peer serves no schemas: start it with `grapevine up --serve schema-registry`')
  const user = decodeURIComponent(url.username) || undefined
  const password = decodeURIComponent(url.password) || process.env[passwordVariable]
  const ours = new Registry({ ...own, url: ownUrl })
  const theirs = new Registry({ ...other, url, user, password })
  return source.isGrapevine ? new Schemas(ours, theirs) : new Schemas(theirs, ours)
}

export class Schemas {
  readonly #source: Registry
  readonly #destination: Registry
  /** The subjects whose settings this run has copied. */
  readonly #settled = new Set<string>()
  /** The versions that this run has found equal at both ends. */
  readonly #checked = new Set<string>()

  constructor(source: Registry, destination: Registry) {
    this.#source = source
    this.#destination = destination
  }

  /** Lists the versions that the destination lacks. */
  async missing(): Promise<string[]> {
    const [versions, copies] = await this.#both()
    return [...versions.keys()].filter((label) => !copies.has(label))
  }

  /** Rejects if the destination has another schema under one of the source's numbers. */
  async check(): Promise<void> {
    await this.#check(...(await this.#both()))
  }

  async copy(): Promise<void> {
    const [versions, copies] = await this.#both()
    await this.#check(versions, copies)
    const done = new Set(copies.keys())
    const add = async (label: string): Promise<void> => {
      const version = versions.get(label)
      if (version === undefined || done.has(label)) return
      done.add(label)
      for (const reference of version.references ?? []) await add(versionLabelOf(reference))
      await this.#import(version)
    }
    const inOrder = [...versions.values()].sort((a, b) => a.version - b.version)
    for (const version of inOrder) await add(versionLabelOf(version))
    // A version cannot be deleted before those that refer to it, and they usually have higher ids.
    for (const version of inOrder.sort((a, b) => b.id - a.id))
      if (version.isDeleted && !copies.get(versionLabelOf(version))?.isDeleted) await this.#delete(version)
    const subjects = new Set(inOrder.map(({ subject }) => subject))
    await inParallel(subjects.difference(this.#settled), width, (subject) => this.#settle(subject))
  }

  async differences(): Promise<Verification['differences']> {
    const [versions, copies] = await this.#both()
    const differences: { name: string; what: string }[] = []
    const { name } = this.#destination
    await inParallel(versions, width, async ([label, version]) => {
      const copy = copies.get(label)
      const what = copy === undefined ? `${name} lacks it` : await this.#conflictOf(version, copy)
      if (what !== undefined) differences.push({ name: `schema ${label}`, what })
      else if (copy?.isDeleted !== version.isDeleted)
        differences.push({ name: `schema ${label}`, what: 'it is deleted at only one end' })
    })
    const subjects = new Set(Array.from(versions.values(), ({ subject }) => subject))
    for (const [label, { subject, isDeleted }] of copies)
      if (subjects.has(subject) && !versions.has(label) && !isDeleted)
        differences.push({ name: `schema ${label}`, what: `only ${name} has it` })
    await inParallel(subjects, width, async (subject) => {
      const [level, found] = await Promise.all([this.#source.levelOf(subject), this.#destination.levelOf(subject)])
      if (level === undefined || level === found) return
      differences.push({ name: `subject ${subject}`, what: `its level is ${found} in ${name} instead of ${level}` })
    })
    return differences
  }

  #both(): Promise<[Versions, Versions]> {
    return Promise.all([this.#source.versions(), this.#destination.versions()])
  }

  async #check(versions: Versions, copies: Versions): Promise<void> {
    await inParallel(versions, width, async ([label, version]) => {
      const copy = copies.get(label)
      if (copy === undefined || this.#checked.has(label)) return
      const conflict = await this.#conflictOf(version, copy)
      if (conflict) throw new Error(`schema ${label} cannot be copied: ${conflict}. Delete that subject there`)
      this.#checked.add(label)
    })
  }

  async #conflictOf(version: Version, copy: Version): Promise<string | undefined> {
    const { name } = this.#destination
    if (copy.id !== version.id) return `it has the id ${copy.id} in ${name} instead of ${version.id}`
    if (copy.schema === version.schema) return undefined
    // Registries lay out the same schema differently, so the destination must recognise it.
    const path = `subjects/${encodeURIComponent(version.subject)}?deleted=true`
    const found = await this.#destination.find<Version>('POST', path, definitionOf(version))
    return found?.id === version.id ? undefined : `it has another text in ${name}`
  }

  async #import(version: Version): Promise<void> {
    const subject = await this.#beginChange(version.subject)
    const numbers = { id: version.id, version: version.version }
    await this.#destination.ask('POST', `subjects/${subject}/versions`, { ...definitionOf(version), ...numbers })
  }

  async #delete({ subject, version }: Version): Promise<void> {
    await this.#destination.find('DELETE', `subjects/${await this.#beginChange(subject)}/versions/${version}`)
  }

  /** Resolves with the subject as a part of a path. `#settle` ends the mode, in the next run if this one is killed. */
  async #beginChange(subject: string): Promise<string> {
    this.#settled.delete(subject)
    await this.#destination.ask('PUT', `mode/${encodeURIComponent(subject)}?force=true`, { mode: 'IMPORT' })
    return encodeURIComponent(subject)
  }

  /** A level that the subject inherits becomes its own, because the destination's default may serve other subjects. */
  async #settle(subject: string): Promise<void> {
    const part = encodeURIComponent(subject)
    const compatibility = await this.#source.levelOf(subject)
    if (compatibility !== undefined && compatibility !== (await this.#destination.levelOf(subject)))
      await this.#destination.ask('PUT', `config/${part}`, { compatibility })
    const mode = await this.#source.modeOf(subject)
    if (mode !== (await this.#destination.modeOf(subject))) {
      if (mode === undefined) await this.#destination.find('DELETE', `mode/${part}`)
      else await this.#destination.ask('PUT', `mode/${part}?force=true`, { mode })
    }
    this.#settled.add(subject)
  }
}

function definitionOf({ schema, schemaType, references, metadata, ruleSet }: Version): object {
  return { schema, schemaType, references, metadata, ruleSet }
}
