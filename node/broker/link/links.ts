/**
 * Links connect meshes that share no secret: a site dials a hub, and gets exactly the named flows. This file implements
 * `peer.links`. See docs/internals/links.md.
 *
 * - `hub.ts` admits sites and `site.ts` dials. Both use `connection.ts`, which speaks `frames.ts`.
 * - `outbound.ts` forwards from `sources.ts`, and `inbound.ts` stores in `destinations.ts`. `crossing.ts` lies between.
 * - `schemas.ts` and `layout.ts` carry what messages mean, and `echoes.ts` lets retained values converge.
 * - `entries.ts` has the settings in the registry, and `summary.ts` reports.
 */
import { z } from 'zod'
import { Serial, waitAtMost } from '../../base/async.ts'
import { optionError } from '../../base/errors.ts'
import { limits } from '../../base/limits.ts'
import type { Ports } from '../../base/ports.ts'
import { diskErrors, expecting, operatingErrors } from '../../base/tasks.ts'
import type {
  LinkFlows,
  LinkInvite,
  LinkInviteOptions,
  LinkSettings,
  LinkSummary,
  MeshLinks,
  PeerEvent,
} from '../../base/types.ts'
import { checkNamespace, checkObject, checkOptions, invalidArgument, invalidOption } from '../../base/validate.ts'
import { sha256 } from '../../base/wire/bytes.ts'
import type { SigningKey } from '../../base/wire/key.ts'
import { defaultNamespace, nameOf, namespaceOf, storedNameOf } from '../../base/wire/namespace.ts'
import type { Entry } from '../../cluster/registry/entry.ts'
import { Duties } from '../../messaging/forward/duties.ts'
import { pause } from '../../messaging/forward/forwarder.ts'
import { isLoopback, withoutPeerId } from '../../network/host/address.ts'
import { type LinkListener, listenForLinks } from '../../network/host/link-host.ts'
import type { Table } from '../forward/table.ts'
import { forgetBookmarks } from './bookmarks.ts'
import type { LinkParts } from './destinations.ts'
import { changeEnds } from './ends.ts'
import {
  agreed,
  bookmarks,
  decodeLinkInvite,
  encodeLinkInvite,
  hashOf,
  hubTables,
  listeners,
  meshIdOf,
  randomText,
  siteTables,
} from './entries.ts'
import { channelsOf, type Flows, isFlow, linkName, mapFlows, partsOf, resolved } from './flows.ts'
import { flowsOf, Hub, hubAddresses } from './hub.ts'
import { acceptedFlows, prepareSite, Site } from './site.ts'
import { serveStates } from './states.ts'
import { summariesOf } from './summary.ts'

export interface LinksOptions {
  readonly ports: Pick<Ports, 'clock' | 'network' | 'wideArea'>
  readonly key: SigningKey
  readonly listen: readonly string[]
  readonly announce: readonly string[]
  readonly invites: readonly string[]
  emit(event: PeerEvent): void
}

const flowList = z
  .array(z.string())
  .max(limits.meshLinkFlowsMax)
  .optional()
  .describe(`takes a list of up to ${limits.meshLinkFlowsMax} flows, such as queue:orders`)
const flowOptions = z.strictObject({ in: flowList, out: flowList })
const settingOptions = flowOptions.extend({
  namespace: z.string().optional().describe('takes the name of a namespace'),
  bytesPerSecond: z.int().min(1_000).nullish().describe('takes a whole number from 1,000, or null'),
})
const inviteOptions = settingOptions.extend({
  expiresMs: z
    .number()
    .positive()
    .max(limits.timeMsMax)
    .default(limits.meshLinkInviteMs)
    .describe('takes milliseconds above 0'),
})
const acceptOptions = flowOptions.extend({ all: z.boolean().optional().describe('takes true or false') })
const ticketsSeenMax = 20

export class Links implements MeshLinks {
  readonly #parts: LinkParts
  readonly #options: LinksOptions
  readonly #hub: Hub
  readonly #sites = new Map<string, Site>()
  readonly #duties: Duties
  readonly #joins = new Serial()
  readonly #closed = new AbortController()
  #listener: LinkListener | undefined
  #closing: Promise<void> | undefined

  constructor(parts: LinkParts, options: LinksOptions) {
    const { members, steady } = parts
    this.#parts = parts
    this.#options = options
    this.#hub = new Hub(parts, options.emit)
    const dutyOf = (link: string) =>
      members.disks.isEligible(members.me) ? (signal: AbortSignal) => this.#dial(link, signal) : undefined
    const duties = () => new Map(siteTables.login.all(parts).map(([link]) => [link, dutyOf(link)]))
    this.#duties = new Duties(steady, duties, { isPolled: false })
    serveStates(parts, () => [...this.#hub.states(), ...Array.from(this.#sites.values(), ({ state }) => state)])
  }

  /** The addresses at which this peer accepts links. */
  get addresses(): string[] {
    return listeners.get(this.#parts, this.#parts.members.me) ?? []
  }

  /** Rejects with `ListenFailed`, or with `InvalidOption` for an invite that cannot be used. */
  async start(): Promise<void> {
    const parts = this.#parts
    const { ports, key, listen, announce, invites } = this.#options
    // A signature is secret until it is published, and this one never is.
    const seed = sha256(key.sign(Buffer.from('grapevine link key 1\n')))
    if (listen.length > 0)
      this.#listener = await listenForLinks({ ports, seed }, listen, (socket) => this.#hub.onSocket(socket))
    const { id, addresses = [] } = this.#listener ?? {}
    const reachable = announce.length > 0 ? announce.map(withoutPeerId) : addresses.filter((each) => !isLoopback(each))
    const own = (reachable.length > 0 ? reachable : addresses)
      .slice(0, limits.addressesPerCardMax)
      .map((each) => `${each}/p2p/${id}`)
    await listeners.put(parts, parts.members.me, own.length > 0 ? own : undefined).catch(expecting(...diskErrors))
    this.#duties.check()
    // Subjects are kept for a link only from now on, so a site should have its flows before its clients connect.
    const joining = Promise.all(invites.map((invite) => this.#joinSoon(invite)))
    joining.catch(parts.clock.tasks.reporting('join a hub', ['InvalidOption']))
    if (invites.length > 0) await waitAtMost(parts.steady, limits.forwardPatienceMs, joining)
  }

  onEntry(entry: Entry): void {
    const nameIn = (table: Pick<Table<unknown>, 'onEntry'>) => table.onEntry(this.#parts, entry)
    bookmarks.onEntry(this.#parts, entry)
    for (const link of Object.values(hubTables).map(nameIn)) if (link !== undefined) this.#hub.onChange(link)
    if (nameIn(listeners) !== undefined || /^(member|removed)\//.test(entry.name)) this.#hub.onChange()
    for (const link of [siteTables.terms, siteTables.consent].map(nameIn)) this.#sites.get(link ?? '')?.onChange()
    const link = nameIn(siteTables.login)
    if (link === undefined) return
    this.#sites.get(link)?.reconnect()
    this.#duties.watch()
  }

  /** This peer may have gained or lost the right to dial. */
  onMembersChanged(): void {
    this.#duties.watch()
  }

  /** Resolves when the sources have their messages back. */
  close(): Promise<void> {
    this.#closed.abort()
    this.#closing ??= Promise.all([this.#duties.close(), this.#hub.close(), this.#listener?.stop()]).then(
      () => undefined,
    )
    return this.#closing
  }

  async list(counted?: Parameters<typeof summariesOf>[1]): Promise<LinkSummary[]> {
    if (counted === undefined) await this.#parts.view.refresh()
    return summariesOf(this.#parts, counted)
  }

  /** Lists the settings of the links of which this cluster is the hub. */
  settings(): (LinkSettings & { name: string })[] {
    return hubTables.settings.all(this.#parts).map(([name, settings]) => ({ name, ...settings }))
  }

  /** Whether a flow names the queue with this stored name. */
  hasQueue(stored: string): boolean {
    const [parts, flow] = [this.#parts, `queue:${nameOf(stored)}`]
    const has = (namespace: string, flows: Flows) =>
      namespace === namespaceOf(stored) && [...flows.in, ...flows.out].includes(flow)
    return (
      hubTables.settings.all(parts).some(([link, { namespace }]) => has(namespace, flowsOf(parts, link))) ||
      siteTables.login.all(parts).some(([link]) => has(defaultNamespace, acceptedFlows(parts, link)))
    )
  }

  /** Returns the flows of a namespace whose messages the link takes from this cluster. */
  sentFlows(link: string, namespace: string): string[] {
    const parts = this.#parts
    const isOfHub = hubTables.settings.get(parts, link)?.namespace === namespace
    const isOfSite = siteTables.login.get(parts, link) !== undefined && namespace === defaultNamespace
    return [...(isOfHub ? flowsOf(parts, link).out : []), ...(isOfSite ? acceptedFlows(parts, link).in : [])]
  }

  /** Returns the settings that the link would have after `configure`. Throws `InvalidOption`. */
  check(
    name: string,
    given: LinkSettings,
  ): { in: string[]; out: string[]; namespace: string; bytesPerSecond?: number } {
    const parts = this.#parts
    checkName(name)
    checkObject('settings', given)
    const asked = checkOptions(settingOptions, given)
    const known = hubTables.settings.get(parts, name)
    const { namespace = known?.namespace ?? defaultNamespace, bytesPerSecond = known?.bytesPerSecond } = asked
    checkNamespace(namespace)
    if (namespace !== (known?.namespace ?? namespace))
      throw invalidOption('namespace', `cannot change: delete link ${name} first`)
    if (siteTables.login.get(parts, name) !== undefined)
      throw optionError(
        'name',
        `this cluster is the site of a link ${name}: choose another name, or change the link on its hub`,
      )
    if (known === undefined && this.settings().length >= limits.meshLinksMax)
      throw optionError('name', `the cluster has ${limits.meshLinksMax} links, which is the limit: delete a link first`)
    const flows = mapFlows((direction) => asked[direction] ?? known?.[direction] ?? [])
    checkFlows(resolved(flows, name), namespace)
    if (known === undefined && flows.in.length + flows.out.length === 0)
      throw optionError('in', `link ${name} needs a flow, such as queue:orders`)
    return { ...flows, namespace, ...(bytesPerSecond && { bytesPerSecond }) }
  }

  async configure(name: string, given: LinkSettings): Promise<void> {
    const parts = this.#parts
    await (parts.view.current() ?? parts.view.refresh())
    const [settings, before] = [this.check(name, given), flowsOf(parts, name)]
    await meshIdOf(parts)
    // A deletion may have failed halfway, and a new site must not continue at the places of an earlier site.
    if (hubTables.settings.get(parts, name) === undefined) await forgetBookmarks(parts, name)
    await hubTables.settings.put(parts, name, settings)
    await this.#changeEnds(name, settings.namespace, before)
  }

  async invite(name: string, options: LinkInviteOptions = {}): Promise<LinkInvite> {
    const parts = this.#parts
    checkObject('options', options)
    const { expiresMs, ...settings } = checkOptions(inviteOptions, options)
    await parts.view.lookUp()
    this.check(name, settings)
    const addresses = hubAddresses(parts)
    if (addresses.length === 0)
      throw optionError('linkListen', 'no peer of this cluster accepts links: start its peers with --link-listen')
    await this.configure(name, settings)
    const [ticket, expiresAt] = [randomText(parts, 32), Math.floor(parts.clock.now() + expiresMs)]
    await this.#replaceInvite(name, { ticketHash: hashOf(ticket), expiresAt })
    const flows = flowsOf(parts, name)
    const invitation = {
      link: name,
      hub: await meshIdOf(parts),
      ticket,
      addresses,
      ...mapFlows((direction) => flows[direction]),
    }
    return { invite: encodeLinkInvite(invitation), addresses, expiresAt }
  }

  join(invite: string): Promise<string> {
    return this.#joins.run(() => this.#join(invite))
  }

  async accept(name: string, given: LinkFlows & { all?: boolean | undefined } = {}): Promise<void> {
    const parts = this.#parts
    checkObject('flows', given)
    const { all, ...named } = checkOptions(acceptOptions, given)
    await (parts.view.current() ?? parts.view.refresh())
    const [terms, known] = [siteTables.terms.get(parts, name), siteTables.consent.get(parts, name)]
    if (terms === undefined)
      throw optionError('name', `this cluster is not the site of a link ${name}: see \`grapevine link list\``)
    const added =
      named.in || named.out
        ? resolved(
            mapFlows((direction) => named[direction] ?? []),
            name,
          )
        : terms
    checkFlows(added, defaultNamespace)
    const consent = mapFlows((direction) => [...(known?.[direction] ?? []), ...added[direction]])
    const before = acceptedFlows(parts, name)
    await siteTables.consent.put(parts, name, { ...consent, all: (all ?? known?.all) || undefined })
    await prepareSite(parts, name, before)
  }

  async delete(name: string): Promise<void> {
    const parts = this.#parts
    checkName(name)
    await (parts.view.current() ?? parts.view.refresh())
    const settings = hubTables.settings.get(parts, name)
    if (settings !== undefined) {
      const before = flowsOf(parts, name)
      // The settings go last, so that a deletion that has failed can be repeated, and no key outlives its link.
      await this.#replaceInvite(name, undefined)
      await hubTables.site.put(parts, name, undefined)
      await hubTables.settings.put(parts, name, undefined)
      return this.#changeEnds(name, settings.namespace, before)
    }
    if (siteTables.login.get(parts, name) === undefined)
      throw optionError('name', `there is no link ${name}: see \`grapevine link list\``)
    const before = acceptedFlows(parts, name)
    for (const table of [siteTables.consent, siteTables.terms, siteTables.login])
      await table.put(parts, name, undefined)
    this.#duties.check()
    await prepareSite(parts, name, before)
  }

  async #replaceInvite(name: string, invite: { ticketHash: string; expiresAt: number } | undefined): Promise<void> {
    const parts = this.#parts
    const earlier = hubTables.invite.get(parts, name)
    await hubTables.invite.put(parts, name, invite)
    if (earlier !== undefined)
      parts.claims
        .release(`link-invite/${earlier.ticketHash}`, () => true)
        .catch(parts.clock.tasks.reporting('release a claim', operatingErrors))
  }

  #changeEnds(link: string, namespace: string, before: Flows): Promise<void> {
    const flows = flowsOf(this.#parts, link)
    const wanted = () => channelsOf(flowsOf(this.#parts, link).out).get('subject')?.names ?? []
    return changeEnds(
      this.#parts,
      { link, namespace, wanted },
      { sent: [before.out, flows.out], received: [before.in, flows.in] },
    )
  }

  /** The site's other peers may not be running yet. */
  async #joinSoon(invite: string): Promise<void> {
    const { signal } = this.#closed
    while (!signal.aborted && (await this.join(invite).catch(expecting(...operatingErrors))) === undefined)
      await pause(this.#parts.steady, limits.logBindingRetryMs, signal)
  }

  async #join(invite: string): Promise<string> {
    const parts = this.#parts
    const { link, hub, ticket, ...terms } = decodeLinkInvite(invite)
    const isKnown = () => siteTables.login.get(parts, link)?.seen.includes(hashOf(ticket)) === true
    if (!isKnown()) await (parts.view.current() ?? parts.view.refresh())
    if (isKnown()) return link
    const known = siteTables.login.get(parts, link)
    if (hubTables.settings.get(parts, link) !== undefined || (known?.hub ?? hub) !== hub)
      throw optionError(
        'link',
        `this cluster already has another link named ${link}: delete it, or ask for an invite with another name`,
      )
    if (known === undefined && siteTables.login.all(parts).length >= limits.meshLinkHubsMax)
      throw optionError('link', `this cluster is the site of ${limits.meshLinkHubsMax} hubs, which is the limit`)
    const key = known?.key ?? (await agreed(parts, `uplink-key/${hub}/${link}`, randomText(parts, 32)))
    if (known === undefined) await forgetBookmarks(parts, link)
    const [before, consent] = [acceptedFlows(parts, link), siteTables.consent.get(parts, link)]
    await siteTables.consent.put(parts, link, {
      ...consent,
      ...mapFlows((direction) => [...(consent?.[direction] ?? []), ...terms[direction]]),
    })
    await siteTables.terms.put(parts, link, terms)
    const seen = [...(known?.seen ?? []), hashOf(ticket)].slice(-ticketsSeenMax)
    await siteTables.login.put(parts, link, { hub, key, ticket, seen })
    await prepareSite(parts, link, before)
    this.#duties.check()
    return link
  }

  async #dial(link: string, signal: AbortSignal): Promise<void> {
    const site = new Site(this.#parts, this.#options, link)
    this.#sites.set(link, site)
    await site.run(signal)
    this.#sites.delete(link)
  }
}

function checkName(name: string): void {
  if (!linkName.safeParse(name).success)
    throw invalidArgument('name', name, '1 to 64 of A-Z a-z 0-9 _ -, beginning with a letter or a digit')
}

function checkFlows(flows: Flows, namespace: string): void {
  for (const direction of ['in', 'out'] as const)
    for (const flow of flows[direction]) {
      const [kind, name] = partsOf(flow)
      if (!isFlow(flow) || (kind !== 'subject' && nameOf(storedNameOf(namespace, name) ?? '') !== name))
        throw invalidOption(
          direction,
          `has ${JSON.stringify(flow)}: a flow is queue:NAME, topic:NAME, log:NAME or subject:FILTER, with a valid name`,
        )
      if (/,(queue|topic|log|subject):|\{link\}/i.test(flow))
        throw invalidOption(
          direction,
          `has ${JSON.stringify(flow)}: give each flow by itself, and write {link} in lower case`,
        )
      if (kind === 'queue' && direction === 'in' && flows.out.includes(flow))
        throw invalidOption(direction, `has ${flow}, which also flows out: its messages would go round`)
    }
}
