/** Accepts the connections of sites on this peer, and keeps each within the link's present settings. */
import { z } from 'zod'
import { within } from '../../base/async.ts'
import { isError } from '../../base/errors.ts'
import { limits } from '../../base/limits.ts'
import type { PeerEvent, PeerId } from '../../base/types.ts'
import { WireError } from '../../base/wire/error.ts'
import { getOrAdd } from '../../base/wire/maps.ts'
import { flowErrors } from '../../messaging/forward/forwarder.ts'
import type { LinkSocket } from '../../network/host/link-host.ts'
import { forgetBookmarks } from './bookmarks.ts'
import { LinkConnection } from './connection.ts'
import type { LinkParts } from './destinations.ts'
import { agreed, hashOf, hubTables, listeners, meshIdOf } from './entries.ts'
import { channelsOf, common, type Flows, mapFlows, noFlows, resolved } from './flows.ts'
import type { ChannelReport, Frame, FrameOf } from './frames.ts'
import { Inbound, onFlowFrame } from './inbound.ts'
import { Outbound, type Passage } from './outbound.ts'
import { rewindSource } from './sources.ts'
import type { LinkState } from './states.ts'

interface Guest {
  readonly link: string
  readonly namespace: string
  readonly connection: LinkConnection
  readonly inbound: Inbound
  readonly outbound: Outbound
  accepted: Flows | undefined
  report: { channels: ChannelReport[]; at: number } | undefined
  /** The terms that the site was told last. */
  told: string
}

/** Tells a peer that a site has connected anew, so that the site's earlier connection may be dead. */
const probeCall = { name: 'link-probe', request: z.object({ link: z.string() }), answer: z.boolean() }

export function flowsOf(parts: LinkParts, link: string): Flows {
  return resolved(hubTables.settings.get(parts, link) ?? noFlows, link)
}

/** Each peer's first address comes before any peer's second, because a site is told only some of them. */
export function hubAddresses(parts: LinkParts): string[] {
  const { members } = parts
  const isMember = (peer: string) => members.entries.has(peer as PeerId) || members.cardOf(peer as PeerId) !== undefined
  const ranked = listeners.all(parts).flatMap(([peer, own]) => (isMember(peer) ? [...own.entries()] : []))
  return ranked
    .sort(([a], [b]) => a - b)
    .map(([, address]) => address)
    .slice(0, limits.meshLinkAddressesMax)
}

export class Hub {
  readonly #parts: LinkParts
  readonly #emit: (event: PeerEvent) => void
  readonly #connections = new Set<LinkConnection>()
  readonly #guests = new Map<string, Guest[]>()
  readonly #closing = new Set<Promise<void>>()
  readonly #lastEnds = new Map<string, { at: number; reason: string }>()
  /** For each link and direction, the time from which the rate limit lets more bytes pass. */
  readonly #freeAt = new Map<string, number>()
  #isClosed = false

  constructor(parts: LinkParts, emit: (event: PeerEvent) => void) {
    this.#parts = parts
    this.#emit = emit
    parts.calls.serve(probeCall, ({ link }) => {
      for (const { connection } of this.#guests.get(link) ?? []) connection.ping()
      return true
    })
  }

  onSocket(socket: LinkSocket): void {
    if (this.#isClosed) {
      socket.close()
      return
    }
    const { steady, clock } = this.#parts
    let [guest, hasGreeted]: [Guest | undefined, boolean] = [undefined, false]
    const connection: LinkConnection = new LinkConnection(socket, steady, 'hub', {
      isExpecting: () => guest?.outbound.isExpecting === true,
      onFrame: (frame, payload) => {
        if (guest !== undefined) return this.#onFrame(guest, frame, payload)
        if (frame.type !== 'hello' || hasGreeted) throw new WireError('it has not logged in')
        hasGreeted = true
        const onFailed = (error: unknown) => {
          clock.tasks.report('admit a site', error, flowErrors)
          // The error could name peers and objects of the hub.
          const reason = isError(error, 'NoMajority') ? 'the hub lacks a majority of its peers' : 'the hub is not ready'
          connection.send({ type: 'refused', reason, isTemporary: true })
          if (hubTables.settings.get(this.#parts, frame.link) !== undefined && !this.#guests.has(frame.link))
            this.#lastEnds.set(frame.link, { at: this.#lastEnds.get(frame.link)?.at ?? steady.now(), reason })
        }
        return this.#logIn(connection, frame).then((admitted) => {
          guest = admitted
        }, onFailed)
      },
    })
    this.#connections.add(connection)
    const onEnded = ({ reason, isMisbehaviour }: Awaited<LinkConnection['ended']>) => {
      this.#connections.delete(connection)
      const about = guest === undefined ? socket.address : `link ${guest.link}`
      if (isMisbehaviour)
        this.#emit({ type: 'misbehaved', peer: socket.remote, reason: `${about}: ${reason}`, time: clock.now() })
      if (guest !== undefined) this.#onLeft(guest, reason)
    }
    connection.ended.then(onEnded).catch(clock.tasks.reporting('end a link'))
  }

  /** Call this when the entries of a link have changed, or without a name when the hub's addresses have. */
  onChange(link?: string): void {
    const guests = link === undefined ? [...this.#guests.values()].flat() : [...(this.#guests.get(link) ?? [])]
    const addresses = guests.length === 0 ? [] : hubAddresses(this.#parts)
    for (const guest of guests) this.#update(guest, addresses)
    if (link === undefined || hubTables.settings.get(this.#parts, link) !== undefined) return
    this.#lastEnds.delete(link)
    for (const direction of ['sent', 'received']) this.#freeAt.delete(`${link} ${direction}`)
  }

  states(): LinkState[] {
    const now = this.#parts.steady.now()
    const connected = [...this.#guests.values()]
      .flat()
      .map(({ link, connection, accepted, report, outbound }): LinkState => {
        const { openedAt, heardAt, socket } = connection
        const aged = ({ oldestAgeMs: ms, ...rest }: ChannelReport) => ({
          ...rest,
          oldestAgeMs: ms && ms + now - (report?.at ?? now),
        })
        return {
          ...{ link, state: 'connected', sinceMs: now - openedAt, silentMs: now - heardAt, address: socket.address },
          ...{
            accepted: accepted && mapFlows((direction) => accepted[direction]),
            reported: report?.channels.map(aged),
            sent: outbound.problems(),
          },
        }
      })
    const ended = [...this.#lastEnds].map(
      ([link, { at, reason }]): LinkState => ({ link, state: 'offline', sinceMs: now - at, problem: reason }),
    )
    return [...connected, ...ended]
  }

  async close(): Promise<void> {
    this.#isClosed = true
    const ended = Array.from(this.#connections, (connection) => {
      connection.end('the peer has stopped')
      return connection.ended
    })
    await Promise.all(ended)
    await Promise.all(this.#closing)
  }

  async #logIn(connection: LinkConnection, hello: FrameOf<'hello'>): Promise<Guest | undefined> {
    const parts = this.#parts
    const { link, mesh: otherMesh } = hello
    const { remote, address } = connection.socket
    const refusal = await this.#refusalOf(hello, remote)
    const mesh = refusal === undefined ? await meshIdOf(parts) : undefined
    const settings = hubTables.settings.get(parts, link)
    if (mesh === undefined || mesh === otherMesh || settings === undefined) {
      const reason = refusal ?? 'a cluster cannot be its own site'
      connection.send({ type: 'refused', reason })
      this.#emit({ type: 'login-refused', protocol: 'link', user: link, address, reason, time: parts.clock.now() })
      return undefined
    }
    const { namespace } = settings
    await this.#rewind(link, namespace)
    if (connection.isEnded) return undefined
    connection.admit()
    const pace: Passage['pace'] = (direction, bytes) => this.#pace(link, direction, bytes)
    const passage = { parts, connection, link, namespace, mesh, otherMesh, pace, isHub: true }
    const outbound: Outbound = new Outbound(passage, () => flowsOf(parts, link).out)
    const guest = {
      link,
      namespace,
      connection,
      inbound: new Inbound(passage),
      outbound,
      accepted: undefined,
      report: undefined,
      told: '',
    }
    const earlier = getOrAdd(this.#guests, link, () => [])
    if (earlier.length >= limits.meshLinkConnectionsMax) earlier[0]?.connection.end('the link has too many connections')
    this.#probeOthers(link)
    if (earlier.length === 0) this.#emit({ type: 'link-changed', link, state: 'connected', time: parts.clock.now() })
    earlier.push(guest)
    this.#lastEnds.delete(link)
    this.#update(guest, hubAddresses(parts))
    return guest
  }

  /** Binds the site's key to the link if the site has the ticket of the latest invite. */
  async #refusalOf({ link, ticket }: FrameOf<'hello'>, key: string): Promise<string | undefined> {
    const parts = this.#parts
    const siteOf = () => hubTables.settings.get(parts, link) && hubTables.site.get(parts, link)
    await (siteOf()?.key === key ? parts.view.fresh() : parts.view.lookUp())
    const [site, invite, ticketHash] = [siteOf(), hubTables.invite.get(parts, link), hashOf(ticket)]
    const isInvited = invite?.ticketHash === ticketHash && hubTables.settings.get(parts, link) !== undefined
    const isUsed = 'another site has used the invite'
    if (site?.ticketHash === ticketHash) return site.key === key ? undefined : isUsed
    const refusal = !isInvited
      ? 'the hub has no such link, or has given it to another site'
      : parts.clock.now() >= invite.expiresAt
        ? 'the invite has expired'
        : (await agreed(parts, `link-invite/${ticketHash}`, key)) !== key && isUsed
    if (refusal) return site?.key === key ? undefined : refusal
    const isSuccessor = (site !== undefined && (site.key !== key || site.isSuccessor)) || undefined
    await hubTables.site.put(parts, link, { ticketHash, key, isSuccessor })
    return undefined
  }

  async #rewind(link: string, namespace: string): Promise<void> {
    const parts = this.#parts
    const site = hubTables.site.get(parts, link)
    if (!site?.isSuccessor) return
    // The forwarders of the earlier site must have saved their progress.
    await parts.steady.tasks.sleep(limits.forwardSlowMs)
    await forgetBookmarks(parts, link)
    const channels = () => channelsOf(flowsOf(parts, link).out)
    const wanted = () => channels().get('subject')?.names ?? []
    for (const channel of channels().values()) await rewindSource(parts, { link, namespace, channel }, wanted)
    if (hubTables.site.get(parts, link)?.ticketHash === site.ticketHash)
      await hubTables.site.put(parts, link, { ...site, isSuccessor: undefined })
  }

  #probeOthers(link: string): void {
    const { calls, steady, members } = this.#parts
    for (const [name] of listeners.all(this.#parts)) {
      const peer = name as PeerId
      if (peer !== members.me && (members.cardOf(peer) === undefined || members.isUnreachable(peer))) continue
      within(steady, limits.forwardSlowMs, (signal) => calls.call(peer, probeCall, { link }, signal)).catch(
        steady.tasks.reporting('probe a link'),
      )
    }
  }

  #update(guest: Guest, addresses: string[]): void {
    const { link, connection, inbound, outbound, accepted } = guest
    const parts = this.#parts
    const isSame = hubTables.settings.get(parts, link)?.namespace === guest.namespace
    if (!isSame || hubTables.site.get(parts, link)?.key !== connection.socket.remote) {
      connection.end('the link was deleted, or was given to another site')
      return
    }
    const flows = flowsOf(parts, link)
    inbound.set(flows.in)
    outbound.set(common(flows, accepted ?? noFlows).out)
    const terms = { type: 'terms', ...mapFlows((direction) => flows[direction]), addresses } as const
    const told = hashOf(JSON.stringify(terms))
    if (told !== guest.told) connection.send(terms)
    guest.told = told
  }

  #onFrame(guest: Guest, frame: Frame, payload: Buffer): Promise<void> | undefined {
    if (frame.type === 'report') guest.report = { channels: frame.channels, at: this.#parts.steady.now() }
    else if (frame.type === 'accepted') {
      guest.accepted = frame
      this.#update(guest, hubAddresses(this.#parts))
    } else return onFlowFrame(frame, payload, guest)
    return undefined
  }

  #onLeft(guest: Guest, reason: string): void {
    const { link, outbound } = guest
    const others = this.#guests.get(link)?.filter((each) => each !== guest) ?? []
    if (others.length > 0) this.#guests.set(link, others)
    else {
      this.#guests.delete(link)
      this.#emit({ type: 'link-changed', link, state: 'offline', reason, time: this.#parts.clock.now() })
    }
    if (others.length === 0 && hubTables.settings.get(this.#parts, link) !== undefined)
      this.#lastEnds.set(link, { at: this.#parts.steady.now(), reason })
    const closing: Promise<void> = outbound.close().finally(() => this.#closing.delete(closing))
    this.#closing.add(closing)
  }

  #pace(link: string, direction: 'sent' | 'received', bytes: number): Promise<void> | undefined {
    const { steady, usage } = this.#parts
    const { bytesPerSecond = Number.POSITIVE_INFINITY, namespace = '' } =
      hubTables.settings.get(this.#parts, link) ?? {}
    const [now, name] = [steady.now(), `${link} ${direction}`]
    // A second's worth of bytes may pass at once.
    const freeAt = Math.max(this.#freeAt.get(name) ?? 0, now - 1_000) + (1_000 * bytes) / bytesPerSecond
    this.#freeAt.set(name, freeAt)
    const waitMs = Math.max(freeAt - now, direction === 'received' ? usage.charge(namespace, bytes) : 0)
    return waitMs > 0 ? steady.tasks.sleep(Math.min(waitMs, 2 ** 31 - 1)) : undefined
  }
}
