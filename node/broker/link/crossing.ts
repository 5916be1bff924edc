/**
 * What happens to a message's headers between two meshes. The message's own properties cross. The headers that a peer
 * acts on with its own rights do not, and times cross as durations, because the clocks may be years apart.
 */
import { hash } from 'node:crypto'
import { optionError } from '../../base/errors.ts'
import { limits } from '../../base/limits.ts'
import {
  linkHeaders,
  ownPrefix,
  retainedIn,
  sendHeaders,
  stampHeaders,
  withoutProvenance,
} from '../../base/message/headers.ts'
import { packContent, unpackContent } from '../../base/message/overflow.ts'
import type { Headers } from '../../base/types.ts'
import { subjectHeaders } from '../../base/wire/subject.ts'
import { type Birth, secretAfter } from '../../messaging/forward/birth.ts'
import type { Parcel } from '../../messaging/forward/parcel.ts'
import type { Channel, FlowKind } from './flows.ts'

export interface Border {
  readonly link: string
  /** The ids of this cluster and of the cluster at the other end. */
  readonly mesh: string
  readonly otherMesh: string
  readonly isHub: boolean
}

const { notBefore, expires, expiresDead, retained, level, dedup, dedupScope } = sendHeaders
const times = [notBefore, expires]
/** One site's deduplication id would drop another site's message, and the source has already applied it. */
const spent: ReadonlySet<string> = new Set([expiresDead, retained, level, dedup, dedupScope])
const keptProvenance: Readonly<Record<FlowKind, readonly string[]>> = {
  queue: [subjectHeaders.name],
  subject: [subjectHeaders.qos, subjectHeaders.retain],
  topic: [],
  log: [],
}
/** A colon escapes the name of a property. */
const isStamp = (name: string) => /^:*x-link(-id)?$/i.test(name)
const hopsMax = 32

export class Crossing {
  readonly #border: Border
  readonly #channel: Channel
  /** Consecutive messages often share their headers. */
  #last: { given: Headers; place: string; result: Headers | undefined } | undefined
  #fitting: Headers | undefined
  #descent: { given: string; hashed: string } | undefined

  constructor(border: Border, channel: Channel) {
    this.#border = border
    this.#channel = channel
  }

  /** Returns undefined for a copy that the other mesh has seen. In a queue, throws `InvalidOption` instead. */
  outgoing(parcel: Parcel, now: number): Parcel | undefined {
    const headers = this.#convert(parcel.headers, parcel.key, this.#border.otherMesh, (given, place, path) => {
      const own = withTimes(given, (time) => Math.max(1, Math.ceil(time - now)))
      // The destination applies its own retention period.
      if (retainedIn(given) !== undefined && retainedIn(given)?.ownMs === undefined) delete own[expires]
      if (this.#channel.kind !== 'log') delete own[notBefore]
      // A copy of the header, as in a dead letter, would give the secret away.
      delete own[linkHeaders.birth]
      if (path.length > 0) own[linkHeaders.via] = [place, ...path].join(' ')
      return own
    })
    const { origin, position, value, key, time, partition, exact } = parcel
    const birth = this.#channel.kind === 'log' && parcel.birth ? this.#passedOn(parcel.birth) : undefined
    return headers && { origin, position, value, key, headers, time, partition, exact, birth }
  }

  /** A site must not learn the secret, or it could make its hub skip the records of other sites. */
  #passedOn(birth: Birth): Birth | undefined {
    const { secret, descents } = birth
    if (!this.#border.isHub) return birth
    if (descents >= limits.meshLinkDescentsMax) return undefined
    if (this.#descent?.given !== secret) this.#descent = { given: secret, hashed: secretAfter(secret) }
    return { ...birth, secret: this.#descent.hashed, descents: descents + 1 }
  }

  /** Like `outgoing`. */
  incoming(given: Parcel, now: number): Parcel | undefined {
    const { link, mesh, otherMesh, isHub } = this.#border
    const { kind } = this.#channel
    const content = kind === 'log' ? given : unpackContent(given)
    const headers = this.#convert(content.headers, given.key, mesh, (all, place, path) => {
      const own = withTimes(withoutProvenance(all), (ms) => Math.ceil(now + ms))
      for (const name in own) if (spent.has(name) || isStamp(name)) delete own[name]
      for (const name of keptProvenance[kind]) if (all[name] !== undefined) own[name] = all[name]
      return Object.assign(own, { [stampHeaders.link]: link, [linkHeaders.via]: [place, ...path, otherMesh].join(' ') })
    })
    if (headers === undefined) return undefined
    const { origin, position, key, time, partition, exact } = given
    if (kind !== 'log') {
      const whole = { value: content.value, headers }
      const packed = headers === this.#fitting ? whole : packContent(whole)
      if (packed === whole) this.#fitting = headers
      return { origin, position, key, value: packed.value, headers: packed.headers }
    }
    const birth = isHub && given.birth ? { ...given.birth, rank: given.birth.descents } : given.birth
    const isFree = (name: string) => !name.startsWith(ownPrefix) && !isStamp(name)
    const kept = exact?.headers.length
      ? { ...exact, headers: exact.headers.filter(([name]) => isFree(bytesOf(name))) }
      : exact
    return { origin, position, key, time, partition, exact: kept, value: given.value, headers, birth }
  }

  /**
   * The path counts only in the queue, topic, log or subject for which it was written. An application that copies the
   * headers to a reply thus begins a new path.
   */
  #convert(
    given: Headers,
    key: string | undefined,
    entered: string,
    convert: (given: Headers, place: string, path: string[]) => Headers,
  ): Headers | undefined {
    const { kind, id } = this.#channel
    const name = kind === 'subject' ? `subject:${key ?? ''}` : id
    if (this.#last?.given !== given || this.#last.place !== name) {
      const place = hash('sha256', name, 'base64url').slice(0, 6)
      const [written, ...meshes] = given[linkHeaders.via]?.split(' ', hopsMax + 1) ?? []
      const path = written === place ? meshes.map((mesh) => mesh.slice(0, 16)) : []
      // A retained value returns from a hub to its site. See `echoes.ts`.
      const { isHub, mesh, otherMesh } = this.#border
      const mayReturn = kind === 'subject' && subjectHeaders.retain in given && entered === (isHub ? otherMesh : mesh)
      const isRing = (path.includes(entered) && !mayReturn) || path.length >= hopsMax
      this.#last = { given, place: name, result: isRing ? undefined : convert(given, place, path) }
    }
    if (this.#last.result === undefined && kind === 'queue')
      throw optionError('flow', 'the message would return to a mesh that it has left')
    return this.#last.result
  }
}

/** A character above 255 would otherwise become a byte of a forbidden name. */
function bytesOf(name: string): string {
  return Buffer.from(name, 'latin1').toString('latin1')
}

function withTimes(headers: Headers, convert: (time: number) => number): Record<string, string> {
  const own: Record<string, string> = { ...headers }
  for (const name of times) {
    if (own[name] === undefined) continue
    if (/^\d{1,14}$/.test(own[name])) own[name] = String(convert(Number(own[name])))
    else delete own[name]
  }
  return own
}
