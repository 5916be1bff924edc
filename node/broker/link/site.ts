/** Keeps a site connected to one hub. Its peers take turns under a lease, so one of them dials at a time. */
import { raceSignal, Serial } from '../../base/async.ts'
import { limits } from '../../base/limits.ts'
import type { PeerEvent } from '../../base/types.ts'
import { WireError } from '../../base/wire/error.ts'
import { defaultNamespace as namespace } from '../../base/wire/namespace.ts'
import { FlowBlocked, flowErrors, pause } from '../../messaging/forward/forwarder.ts'
import { dialLink, type LinkHostOptions } from '../../network/host/link-host.ts'
import { LinkConnection } from './connection.ts'
import type { LinkParts } from './destinations.ts'
import { changeEnds } from './ends.ts'
import { meshIdOf, siteTables } from './entries.ts'
import { channelsOf, common, type Flows, mapFlows, noFlows } from './flows.ts'
import type { Frame, FrameOf } from './frames.ts'
import { Inbound, onFlowFrame } from './inbound.ts'
import { Outbound } from './outbound.ts'
import { backlogsIn } from './sources.ts'
import type { LinkState } from './states.ts'

interface SiteOptions extends Pick<LinkHostOptions, 'ports'> {
  emit(event: PeerEvent): void
}

interface Open {
  readonly connection: LinkConnection
  readonly inbound: Inbound
  readonly outbound: Outbound
  isAdmitted: boolean
}

/** Returns the flows that the hub asks for and the site consents to. */
export function acceptedFlows(parts: LinkParts, link: string): Flows {
  const [terms = noFlows, consent] = [siteTables.terms.get(parts, link), siteTables.consent.get(parts, link)]
  return consent?.all ? terms : common(terms, consent ?? noFlows)
}

/** Creates the objects of the flows, and makes the sources keep their messages. Forgets the flows that have ended. */
export async function prepareSite(parts: LinkParts, link: string, before: Flows): Promise<void> {
  const flows = acceptedFlows(parts, link)
  const wanted = () => channelsOf(acceptedFlows(parts, link).in).get('subject')?.names ?? []
  await changeEnds(
    parts,
    { link, namespace, wanted },
    { sent: [before.in, flows.in], received: [before.out, flows.out] },
  )
}

export class Site {
  readonly #parts: LinkParts
  readonly #options: SiteOptions
  readonly #link: string
  readonly #changes = new Serial()
  #open: Open | undefined
  #state: Pick<LinkState, 'state' | 'problem'> & { since: number }
  /** The state in the last event. */
  #told: LinkState['state'] = 'offline'
  #failures = 0
  #isPrepared = false

  constructor(parts: LinkParts, options: SiteOptions, link: string) {
    this.#parts = parts
    this.#options = options
    this.#link = link
    this.#state = { state: 'offline', since: parts.steady.now() }
  }

  get state(): LinkState {
    const { since, ...state } = this.#state
    const [address, sent] = [this.#open?.connection.socket.address, this.#open?.outbound.problems()]
    return { link: this.#link, ...state, sinceMs: this.#parts.steady.now() - since, address, sent }
  }

  async run(signal: AbortSignal): Promise<void> {
    const { steady, random } = this.#parts
    while (!signal.aborted) {
      const run = new AbortController()
      const stop = () => run.abort(new FlowBlocked('the peer has stopped'))
      signal.addEventListener('abort', stop)
      const isMine = await this.#takeTurn(run).catch((error) => {
        steady.tasks.report('connect a link', error, flowErrors)
        if (!(error instanceof Refused)) this.#enter('offline', Object(error).message)
        else this.#enter('refused', error.message)
        return true
      })
      signal.removeEventListener('abort', stop)
      const backOffMs = Math.min(limits.meshLinkDialMsMax, limits.forwardRetryMsMin * 2 ** ++this.#failures)
      if (!isMine) [this.#failures, this.#state.problem] = [0, undefined]
      await pause(steady, (isMine ? backOffMs : limits.forwardLeaseMs / 2) * (1 - random.float() / 2), signal)
    }
  }

  /** Call this when the site's entries of the link have changed. */
  onChange(): void {
    const open = this.#open
    if (open?.isAdmitted !== true) return
    const flows = acceptedFlows(this.#parts, this.#link)
    open.inbound.set(flows.out)
    open.outbound.set(flows.in)
    open.connection.send({ type: 'accepted', ...mapFlows((direction) => flows[direction]) })
  }

  /** Call this when the site has a new invite. */
  reconnect(): void {
    this.#failures = 0
    this.#open?.connection.end('the site has a new invite')
  }

  /** Resolves with false if another peer has the lease. */
  async #takeTurn(run: AbortController): Promise<boolean> {
    const parts = this.#parts
    const release = await parts.leases.take(`uplink/${this.#link}`, run)
    if (release === undefined) {
      this.#enter('offline', undefined)
      return false
    }
    try {
      // The peer that stored the entries may have failed before it had created the objects.
      if (!this.#isPrepared) await raceSignal(this.#prepare(), run.signal)
      await this.#connect(run.signal)
      return true
    } finally {
      await release()
    }
  }

  /** A flow whose objects cannot be created must not hold up the others. Its forwarder tries again, and says why. */
  async #prepare(): Promise<void> {
    const preparing = prepareSite(this.#parts, this.#link, noFlows).then(() => true)
    this.#isPrepared = (await preparing.catch(this.#parts.clock.tasks.reporting('prepare a link', flowErrors))) === true
  }

  async #connect(signal: AbortSignal): Promise<never> {
    const [parts, link] = [this.#parts, this.#link]
    const { steady, random } = parts
    const [login, terms, mesh] = [
      siteTables.login.get(parts, link),
      siteTables.terms.get(parts, link),
      await meshIdOf(parts),
    ]
    if (login === undefined || terms === undefined)
      throw new FlowBlocked('the settings of the link have not arrived yet')
    const shuffled = terms.addresses.map((address) => [random.float(), address] as const).sort(([a], [b]) => a - b)
    const host = { ports: this.#options.ports, seed: Buffer.from(login.key, 'base64url') }
    const socket = await dialLink(
      host,
      shuffled.map(([, address]) => address),
      signal,
    )
    let refusal: string | undefined
    const onFrame = (frame: Frame, payload: Buffer) => {
      if (frame.type === 'terms') return this.#changes.run(() => this.#onTerms(open, frame))
      if (frame.type !== 'refused' && !open.isAdmitted) throw new WireError('the hub has not stated its terms')
      if (frame.type !== 'refused') return onFlowFrame(frame, payload, open)
      if (!frame.isTemporary) refusal = frame.reason
      return void connection.end(frame.reason)
    }
    const isExpecting = () => !open.isAdmitted || open.outbound.isExpecting
    const connection: LinkConnection = new LinkConnection(socket, steady, 'site', { onFrame, isExpecting })
    const passage = { parts, connection, link, namespace, mesh, otherMesh: login.hub, isHub: false }
    const outbound = new Outbound(passage, () => acceptedFlows(parts, link).in)
    const open: Open = { connection, inbound: new Inbound(passage), outbound, isAdmitted: false }
    const stop = () => connection.end(signal.reason.message)
    signal.addEventListener('abort', stop)
    if (signal.aborted) stop()
    this.#open = open
    connection.send({ type: 'hello', link, ticket: login.ticket, mesh })
    const { reason } = await connection.ended
    this.#open = undefined
    if (refusal === undefined) this.#enter('offline', reason)
    await outbound.close()
    throw refusal === undefined ? new FlowBlocked(reason) : new Refused(refusal)
  }

  async #onTerms(open: Open, { in: inward, out, addresses }: FrameOf<'terms'>): Promise<void> {
    const [parts, link] = [this.#parts, this.#link]
    const [before, known] = [acceptedFlows(parts, link), siteTables.terms.get(parts, link)]
    if (known === undefined) return open.connection.end('the link was deleted')
    await siteTables.terms.put(parts, link, {
      in: inward,
      out,
      addresses: addresses.length > 0 ? addresses : known.addresses,
    })
    if (JSON.stringify(before) !== JSON.stringify(acceptedFlows(parts, link)))
      await prepareSite(parts, link, before).catch(parts.clock.tasks.reporting('prepare a link', flowErrors))
    if (open.connection.isEnded) return
    if (!open.isAdmitted) this.#report(open).catch(parts.clock.tasks.reporting('report on a link', flowErrors))
    ;[open.isAdmitted, this.#failures] = [true, 0]
    this.#enter('connected', undefined)
    this.onChange()
  }

  /** Tells the hub the backlogs and problems of this side, when they have changed. Idle flows are not counted. */
  async #report({ connection, outbound }: Open): Promise<void> {
    const [parts, link] = [this.#parts, this.#link]
    const ended = new AbortController()
    connection.ended.then(() => ended.abort()).catch(parts.clock.tasks.reporting('end a link'))
    let told = ''
    for (let waitMs: number = limits.forwardRetryMsMin; ; waitMs = limits.meshLinkReportMs) {
      await pause(parts.steady, waitMs, ended.signal)
      if (connection.isEnded) return
      const [activity, wasIdle] = [outbound.activity.next(), outbound.isIdle]
      const sent = [...channelsOf(acceptedFlows(parts, link).in).values()]
      const backlogOf = sent.length === 0 ? undefined : backlogsIn(parts, await parts.inventory.merged.backlogs())
      const counted = await Promise.all(sent.map((channel) => backlogOf?.({ link, namespace, channel })))
      const problems = new Map(outbound.problems().map(({ channel, problem }) => [channel, problem]))
      const channels = counted.flatMap((each) => (each ? { ...each, problem: problems.get(each.channel) } : []))
      const text = JSON.stringify(channels)
      if (text !== told) connection.send({ type: 'report', channels })
      told = text
      if (wasIdle && channels.every(({ backlog }) => backlog === 0)) await activity
    }
  }

  #enter(state: LinkState['state'], problem: string | undefined): void {
    const isSame = (state === 'connected') === (this.#state.state === 'connected')
    this.#state = { state, problem, since: isSame ? this.#state.since : this.#parts.steady.now() }
    // A refused site goes on dialling, and some of its dials fail.
    if (state === this.#told || (state === 'offline' && this.#told === 'refused')) return
    this.#told = state
    const time = this.#parts.clock.now()
    this.#options.emit({ type: 'link-changed', link: this.#link, state, ...(problem && { reason: problem }), time })
  }
}

class Refused extends FlowBlocked {}
