/**
 * Lists, creates, configures and deletes the namespaces of the cluster. Clients may use a namespace without creating
 * it, so a namespace also exists while it has contents or a quota. `create` writes the registry entry `namespace/NAME`.
 */
import { z } from 'zod'
import { waitAtMost } from '../base/async.ts'
import { optionError } from '../base/errors.ts'
import { limits } from '../base/limits.ts'
import type { Clock } from '../base/ports.ts'
import { expecting, operatingErrors } from '../base/tasks.ts'
import type { NamespaceSummary, Namespaces, Quota, TopicName } from '../base/types.ts'
import { checkNamespace, checkObject, checkOptions } from '../base/validate.ts'
import { defaultNamespace, namespaceOf } from '../base/wire/namespace.ts'
import { type EntryKind, invalidName } from '../cluster/registry/kind.ts'
import type { Registry, RegistrySync } from '../cluster/registry/registry.ts'
import type { View } from '../cluster/registry/view.ts'
import type { Subjects } from '../messaging/subject/subjects.ts'
import { type Content, type ContentParts, contentsOf } from './namespace-contents.ts'
import { quotaChange, quotaOf, quotaOptions } from './quotas.ts'
import type { Scheduler } from './schedules.ts'
import { entryNameOf, namesIn } from './user-entries.ts'

const namespaceEntries = 'namespace/'

export const namespaceKind: EntryKind = {
  prefix: namespaceEntries,
  isRemoval: (value) => value === '',
  problemOf: (path) => (namesIn(path).length === 1 ? undefined : invalidName),
}

const deleteOptions = z.strictObject({ force: z.boolean().default(false).describe('takes true or false') })

export interface NamespaceParts extends ContentParts, Pick<RegistrySync, 'tell'> {
  view: View
  readonly entries: Registry
  readonly subjects: Subjects
  readonly clock: Clock
  scheduler(): Scheduler
}

export class MeshNamespaces implements Namespaces {
  readonly #parts: NamespaceParts

  constructor(parts: NamespaceParts) {
    this.#parts = parts
  }

  async list(): Promise<NamespaceSummary[]> {
    const all = await this.#all(this.#parts.subjects.namespaces())
    const known = this.#parts.placement.known()
    return Promise.all([...all].map(([name, contents]) => this.#summaryOf(name, contents, known)))
  }

  /** Returns the names that `list` would return, and reads neither schemas nor retained values. */
  async names(): Promise<string[]> {
    return [...(await this.#all(this.#parts.subjects.namespaces())).keys()]
  }

  /** Leaves out a namespace that has only sessions or retained values, so that all peers list the same names. */
  async quotas(): Promise<Pick<NamespaceSummary, 'name' | 'quota'>[]> {
    return [...(await this.#all()).keys()].map((name) => ({ name, quota: quotaOf(this.#parts.entries, name) }))
  }

  async get(name: string): Promise<NamespaceSummary> {
    return this.#summaryOf(name, await this.#find(name))
  }

  /** Is cheap for a namespace that was created, or that has a log. */
  async has(name: string): Promise<boolean> {
    const { entries, logs } = this.#parts
    if (name === defaultNamespace || entries.get(entryNameOf(namespaceEntries, name))?.value) return true
    return logs.entries.all().some((log) => namespaceOf(log.name) === name) || (await this.#all()).has(name)
  }

  async create(name: string, quota: Quota = {}): Promise<NamespaceSummary> {
    checkNamespace(name)
    checkObject('quota', quota)
    const checked = checkOptions(quotaOptions, quota)
    await this.#parts.view.current()
    const all = await this.#all()
    // Write the entry even if it exists, so that this creation is newer than any deletion that has not reached us yet.
    await this.#put(name, '{}')
    await this.#changeQuota(name, checked)
    return this.#summaryOf(name, all.get(name) ?? [])
  }

  async configure(name: string, change: z.input<typeof quotaChange>): Promise<NamespaceSummary> {
    checkObject('change', change)
    const checked = checkOptions(quotaChange, change)
    await this.#parts.view.current()
    const contents = await this.#find(name)
    await this.#changeQuota(name, checked)
    return this.#summaryOf(name, contents)
  }

  async delete(name: string, options: z.input<typeof deleteOptions> = {}): Promise<void> {
    checkObject('options', options)
    const { force } = checkOptions(deleteOptions, options)
    if (name === defaultNamespace) throw optionError('name', 'the default namespace / cannot be deleted')
    await this.clear(name, force === true)
    await this.#put(name, '')
  }

  /** Deletes the contents and the settings of a namespace. Without `force`, rejects if there are contents. */
  async clear(name: string, force = true): Promise<void> {
    checkNamespace(name)
    await this.#parts.view.current()
    const cancelSchedules = await this.#parts.scheduler().contentsOf(name)
    const contents = cancelSchedules === undefined ? await this.#find(name) : ((await this.#all()).get(name) ?? [])
    const deleteSubjects = await this.#parts.subjects.contentsOf(name)
    const kinds: string[] = [...new Set(contents.map(({ kind }) => kind))]
    if (deleteSubjects !== undefined) kinds.push('sessions or retained values')
    if (cancelSchedules !== undefined) kinds.push('schedules')
    if (kinds.length > 0 && !force) {
      const sentence = `namespace ${name} is not empty (${kinds.join(', ')}): set \`force\` to delete it with its contents`
      throw optionError('force', sentence)
    }
    // Schedules come first, because they would fill the queues again.
    await cancelSchedules?.()
    for (const kind of Map.groupBy(contents, ({ kind }) => kind).values())
      await Promise.all(kind.map((content) => content.delete()))
    await deleteSubjects?.()
    const { users, logs } = this.#parts
    await users.removeAcls(users.accounts.acls.all().filter(({ namespace }) => namespace === name))
    await Promise.all([users.setQuota(name, {}), logs.backlogs.defaults.set(name, undefined)])
  }

  /** Returns the contents of each namespace. The map is sorted by name, and includes the names in `others`. */
  async #all(others: readonly string[] = []): Promise<Map<string, Content[]>> {
    const { entries, users, view } = this.#parts
    await view.refresh()
    const limited = Object.keys(await users.quotas())
    const used = Map.groupBy(await contentsOf(this.#parts), ({ namespace }) => namespace)
    const created = [...entries.names(namespaceEntries)].flatMap((name) => namesIn(name.slice(namespaceEntries.length)))
    const names = [defaultNamespace, ...created, ...limited, ...used.keys(), ...others].sort()
    return new Map(names.map((name) => [name, used.get(name) ?? []]))
  }

  async #find(name: string): Promise<Content[]> {
    checkNamespace(name)
    const contents = (await this.#all()).get(name)
    if (contents !== undefined) return contents
    if ((await this.#parts.subjects.contentsOf(name)) !== undefined) return []
    throw optionError('name', `there is no namespace ${name}: \`grapevine namespace list\` shows the namespaces`)
  }

  async #summaryOf(
    name: string,
    contents: readonly Content[],
    known: ReadonlySet<TopicName> = this.#parts.placement.known(),
  ): Promise<NamespaceSummary> {
    const [schemas, retained] = await Promise.all([
      this.#inTime(this.#parts.schemas.subjectsIn(name)),
      this.#inTime(this.#parts.subjects.countRetained(name, known)),
    ])
    const namesOf = (kind: Content['kind']) => contents.flatMap((each) => (each.kind === kind ? each.name : [])).sort()
    return {
      name,
      quota: quotaOf(this.#parts.entries, name),
      topics: namesOf('topics'),
      queues: namesOf('queues'),
      exchanges: namesOf('exchanges'),
      logs: namesOf('logs'),
      policies: namesOf('policies'),
      users: namesOf('users'),
      ...(schemas !== undefined && { schemas }),
      ...(retained !== undefined && { retained }),
    }
  }

  #inTime<T>(reading: Promise<T>): Promise<T | undefined> {
    return waitAtMost(this.#parts.clock, limits.inventoryCountMs, reading.catch(expecting(...operatingErrors)))
  }

  async #changeQuota(name: string, change: z.output<typeof quotaChange>): Promise<void> {
    if (Object.values(change).every((limit) => limit === undefined)) return
    await this.#parts.users.changeQuota(name, change)
  }

  async #put(name: string, value: string): Promise<void> {
    const { entries, tell } = this.#parts
    await tell(await entries.put(entryNameOf(namespaceEntries, name), value))
  }
}
