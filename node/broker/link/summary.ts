/** Lists the links of the cluster with their connections and backlogs. */
import { limits } from '../../base/limits.ts'
import type { ClusterInventory, LinkFlow, LinkSummary, PeerId } from '../../base/types.ts'
import { defaultNamespace } from '../../base/wire/namespace.ts'
import type { LinkParts } from './destinations.ts'
import { hubTables, siteTables } from './entries.ts'
import { type Channel, channelIdOf, channelsOf, covers, type Direction, type Flows, noFlows } from './flows.ts'
import type { ChannelReport } from './frames.ts'
import { flowsOf } from './hub.ts'
import { acceptedFlows } from './site.ts'
import { backlogsIn } from './sources.ts'
import { gatherStates, type LinkState } from './states.ts'

type Found = LinkState & { peer: PeerId }

interface Described extends Pick<LinkSummary, 'name' | 'role' | 'namespace' | 'bytesPerSecond'> {
  readonly flows: Flows
  readonly isInvited?: boolean
}

export async function summariesOf(
  parts: LinkParts,
  counted?: Pick<ClusterInventory, 'queues' | 'subscriptions' | 'sessions'>,
): Promise<LinkSummary[]> {
  const all = [
    ...hubTables.settings.all(parts).map(([name, { namespace, bytesPerSecond }]): Described => {
      const isInvited = hubTables.site.get(parts, name) === undefined
      return { name, role: 'hub', namespace, bytesPerSecond, flows: flowsOf(parts, name), isInvited }
    }),
    ...siteTables.login.all(parts).map(([name]): Described => {
      return { name, role: 'site', namespace: defaultNamespace, flows: siteTables.terms.get(parts, name) ?? noFlows }
    }),
  ]
  if (all.length === 0) return []
  const [states, backlogs] = await Promise.all([gatherStates(parts), counted ?? parts.inventory.merged.backlogs()])
  const [byLink, backlogOf] = [Map.groupBy(states, ({ link }) => link), backlogsIn(parts, backlogs)]
  const summaries = all.map(async ({ flows, isInvited, ...link }): Promise<LinkSummary> => {
    const { name, role, namespace } = link
    const [best, rival] = (byLink.get(name) ?? []).sort((a, b) => rankOf(b) - rankOf(a) || a.sinceMs - b.sinceMs)
    const isConnected = best?.state === 'connected'
    const accepted = role === 'site' ? acceptedFlows(parts, name) : best?.accepted
    const flowsIn = async (direction: Direction) => {
      const isSent = (direction === 'out') === (role === 'hub')
      const reportOf = async (channel: Channel): Promise<ChannelReport | undefined> => {
        const find = (reports?: ChannelReport[]) => reports?.find((each) => each.channel === channel.id)
        if (!isSent) return find(best?.reported)
        return { ...(await backlogOf({ link: name, namespace, channel })), problem: find(best?.sent)?.problem }
      }
      const reports = await Promise.all(Array.from(channelsOf(flows[direction]).values(), reportOf))
      return flows[direction].map((flow): LinkFlow => {
        const { channel: _, ...report } = reports.find((each) => each?.channel === channelIdOf(flow)) ?? {}
        const lacksConsent = accepted?.[direction].some((each) => covers(each, flow)) === false
        return { flow, direction, ...report, ...(lacksConsent && { problem: noConsent(name) }) }
      })
    }
    return {
      ...link,
      state: isInvited ? 'invited' : (best?.state ?? 'offline'),
      ...(isConnected && { peer: best.peer, address: best.address }),
      ...{ sinceMs: best?.sinceMs, problem: best?.problem },
      ...(isConnected && isRival(best, rival) && { isShared: true }),
      flows: [...(await flowsIn('in')), ...(await flowsIn('out'))],
    }
  })
  const sorted = (await Promise.all(summaries)).sort((a, b) => (a.name < b.name ? -1 : 1))
  // An embedded peer answers as a client's peer does.
  return JSON.parse(JSON.stringify(sorted))
}

function noConsent(link: string): string {
  return `the site has not consented to this flow: run \`grapevine link accept ${link}\` there`
}

function rankOf({ state, problem }: Found): number {
  return state === 'connected' ? 2 : Number(problem !== undefined)
}

/** A site that reconnects has two connections for a moment, but the earlier one no longer answers. */
function isRival(newest: Found, other: Found | undefined): boolean {
  return other?.state === 'connected' && newest.sinceMs > limits.forwardSlowMs && (other.silentMs ?? 0) < newest.sinceMs
}
