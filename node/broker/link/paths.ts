/**
 * Gives the records of each cluster one way into a log. A second link that brings them waits, because the log would
 * store them twice. Skipping them would lose those that the first link lacks, and let one site suppress another's.
 */
import { hash } from 'node:crypto'
import { limits } from '../../base/limits.ts'
import { linkHeaders } from '../../base/message/headers.ts'
import { jsonOf } from '../../base/wire/json.ts'
import { defaultNamespace } from '../../base/wire/namespace.ts'
import { logTopicOf } from '../../base/wire/topic.ts'
import { FlowBlocked } from '../../messaging/forward/forwarder.ts'
import type { Parcel } from '../../messaging/forward/parcel.ts'
import type { LogEntry } from '../../messaging/log/catalog/entries.ts'
import type { ForwardParts } from '../forward/parts.ts'
import { hubTables, siteTables } from './entries.ts'
import { resolved } from './flows.ts'
import type { End } from './sources.ts'

/** Sixteen registers of a log's first partition list the clusters, each with its link. */
type Owners = [mesh: string, link: string][]
const nothing = new Uint8Array(0)

export class Paths {
  readonly #parts: ForwardParts
  readonly #end: End
  /** The logs and clusters that have passed in this run. */
  readonly #admitted = new Set<string>()

  constructor(parts: ForwardParts, end: End) {
    this.#parts = parts
    this.#end = end
  }

  /** Rejects with `FlowBlocked` if another link brings the records of a cluster in which a parcel was written. */
  async admit(log: LogEntry, parcels: readonly Parcel[]): Promise<void> {
    for (const via of new Set(parcels.map(({ headers }) => headers[linkHeaders.via]))) {
      const mesh = via?.split(' ')[1] ?? ''
      if (this.#admitted.has(`${log.id} ${mesh}`)) continue
      await this.#claim(log, mesh)
      if (this.#admitted.size >= limits.meshLinksMax) this.#admitted.clear()
      this.#admitted.add(`${log.id} ${mesh}`)
    }
  }

  async #claim(log: LogEntry, mesh: string): Promise<void> {
    const { logs, view } = this.#parts
    const { link, channel } = this.#end
    const topic = logTopicOf(log.id, 0)
    const name = `link-paths/${hash('sha256', mesh)[0]}`
    let { register } = await logs.setRegister(topic, { name, value: nothing })
    for (;;) {
      const stored = (register && jsonOf<Owners>(register.value)) ?? []
      if (stored.some(([each, owner]) => each === mesh && owner === link)) return
      if (!stored.every(([, owner]) => this.#hasFlow(owner))) await view.lookUp()
      const owners = stored.filter(([, owner]) => this.#hasFlow(owner))
      const other = owners.find(([each]) => each === mesh)?.[1]
      if (other !== undefined)
        throw new FlowBlocked(`link ${other} already brings these records: remove ${channel.id} from link ${link}`)
      const value = Buffer.from(JSON.stringify([...owners, [mesh, link]]))
      // Without room, the cluster stays unlisted. That can cause duplicates, but a site cannot block others that way.
      if (value.length > limits.logRegisterBytesMax) return
      const expect = register?.version ?? 0
      const answer = await logs.setRegister(topic, { name, expect, value })
      if (answer.isSet || (answer.register?.version ?? 0) === expect) return
      register = answer.register
    }
  }

  #hasFlow(link: string): boolean {
    const { namespace, channel } = this.#end
    const settings = hubTables.settings.get(this.#parts, link)
    if (settings !== undefined)
      return settings.namespace === namespace && resolved(settings, link).in.includes(channel.id)
    return namespace === defaultNamespace && siteTables.terms.get(this.#parts, link)?.out.includes(channel.id) === true
  }
}
