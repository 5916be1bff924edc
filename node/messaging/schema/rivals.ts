/**
 * Reads the schema logs that lost their name when clusters merged. Each cluster has numbered its own schemas, so an id
 * in a record may mean a schema of any of these logs.
 */
import type { TopicName } from '../../base/types.ts'
import type { Catalog, Version } from './catalog.ts'
import { refused } from './errors.ts'
import { Journal, type JournalParts } from './journal.ts'

export class Rivals {
  readonly #name: TopicName
  readonly #parts: JournalParts
  #journals = new Map<string, Journal>()

  constructor(name: TopicName, parts: JournalParts) {
    this.#name = name
    this.#parts = parts
  }

  get exist(): boolean {
    return this.#parts.logs.entries.named(this.#name).length > 1
  }

  /** Returns the highest id that these logs have given out. */
  async lastId(): Promise<number> {
    return Math.max(0, ...(await this.#catalogs()).map(([, { lastId }]) => lastId))
  }

  /**
   * Returns the versions that the id means in a record of `subject`. `own` has those of the surviving log. Rejects with
   * `SchemaRefused` if the id can mean several schemas.
   */
  async resolve(id: number, own: readonly Version[], subject: string | undefined): Promise<readonly Version[]> {
    const others = (await this.#catalogs()).filter(([, catalog]) => catalog.withId(id).length > 0)
    const all = [own, ...others.map(([, catalog]) => catalog.withId(id))].filter(({ length }) => length > 0)
    const ofSubject = all.filter((versions) => versions.some((each) => each.subject === subject))
    const [first = own, ...rest] = ofSubject.length > 0 ? ofSubject : all
    const [meant] = first
    // References name versions by number, which only the schema's own log can resolve.
    const isUsable = first === own || meant?.references.length === 0
    if (isUsable && rest.every(([other]) => other?.print === meant?.print)) return first
    const sentence = `two clusters gave out the schema id ${id} before they merged. When no record of the newer cluster is needed any more, run \`grapevine log delete '${others[0]?.[0]}'\``
    throw refused(subject ?? '', 'taken', sentence)
  }

  /** Nobody appends to these logs any more, so each is fetched only until that has succeeded once. */
  async #catalogs(): Promise<[name: string, catalog: Catalog][]> {
    const [, ...superseded] = this.#parts.logs.entries.named(this.#name)
    const names = superseded.map(({ id }) => `${this.#name}@${id}` as TopicName)
    const journals = new Map(names.map((name) => [name, this.#journals.get(name) ?? new Journal(name, this.#parts)]))
    this.#journals = journals
    await Promise.all([...journals.values()].map((journal) => journal.catalog.lastId > 0 || journal.confirm()))
    return [...journals].map(([name, { catalog }]) => [name, catalog])
  }
}
