/** Finds the links that are stuck. An offline link is not stuck, because a site is made to work without its hub. */
import { limits } from '../limits.ts'
import type { LinkFlow, LinkSummary } from '../types.ts'
import { commandText } from '../wire/shell.ts'
import type { Facts } from './facts.ts'
import { capped, durationText, type Finding, many, risk, wrong } from './finding.ts'
import { totalsOf } from './link-backlog.ts'

export function linkFindings({ links = [], stuckMs = limits.stuckMs }: Facts): Finding[] {
  const findingsOf = (link: LinkSummary) => [
    ...refusedFindings(link),
    ...sharedFindings(link),
    ...blockedFindings(link),
    ...behindFindings(link, stuckMs),
    ...link.flows.flatMap((flow) => missedFindings(link, flow)),
  ]
  return capped(links.flatMap(findingsOf), 'link list')
}

function refusedFindings({ name, state, problem }: LinkSummary): Finding[] {
  if (state !== 'refused') return []
  return [
    wrong(
      'link-refused',
      `The hub of link ${name} refuses this site: ${problem}.`,
      `Run ${commandText('link invite', [name])} on the hub, and restart this peer with the new invite in GRAPEVINE_LINK. If the link is no longer needed, run ${commandText('link delete', [name])} here.`,
    ),
  ]
}

function sharedFindings({ name, isShared }: LinkSummary): Finding[] {
  if (!isShared) return []
  return [
    wrong(
      'link-shared',
      `Two sites use link ${name} with the same key, as happens with a cloned disk. Each gets only a part of the hub's messages.`,
      'Let the copy send its backlog, and stop it. Then start it with an empty data directory and an invite for a link of its own.',
    ),
  ]
}

function blockedFindings({ name, flows }: LinkSummary): Finding[] {
  const blocked = flows.filter(({ problem }) => problem !== undefined)
  return Array.from(
    Map.groupBy(blocked, ({ problem }) => problem),
    ([problem, same]) =>
      wrong(
        'link-blocked',
        `Link ${name} cannot forward ${same.map(flowText).join(', ')}: ${problem}.`,
        `Remove the cause, and the link resumes by itself. ${commandText('link show', [name])} shows the backlog.`,
      ),
  )
}

/** A link that has just reconnected has old messages, so it first gets time to send them. */
function behindFindings({ name, state, sinceMs = 0, flows }: LinkSummary, stuckMs: number): Finding[] {
  const { backlog = 0, oldestAgeMs = -1 } = totalsOf(flows.filter(({ problem }) => problem === undefined))
  if (state !== 'connected' || Math.min(sinceMs, oldestAgeMs) < stuckMs) return []
  return [
    risk(
      'link-behind',
      `Link ${name} is connected, but has ${many(backlog, 'message')} to send, the oldest for ${durationText(oldestAgeMs)}.`,
      `If the backlog in ${commandText('link show', [name])} does not shrink, raise the link's --max-rate on the hub, or narrow its flows.`,
    ),
  ]
}

function missedFindings({ name }: LinkSummary, flow: LinkFlow): Finding[] {
  if (!flow.missed) return []
  return [
    risk(
      'link-missed',
      `Link ${name} has missed ${many(flow.missed, 'record')} of ${flowText(flow)}, which retention removed before they were sent.`,
      `Raise the source's retention on the ${flow.direction === 'in' ? 'site' : 'hub'}, so that it covers the longest outage.`,
    ),
  ]
}

function flowText({ flow, direction }: LinkFlow): string {
  return `${flow} to the ${direction === 'in' ? 'hub' : 'site'}`
}
