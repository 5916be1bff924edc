/**
 * Checks G1 in a cluster with guests or peers in memory. Only the disks of the servers count, and the sender's own
 * disk. See docs/concepts/guarantees.md, "G1: Durability".
 */
import type { PeerId } from '../../node/index.ts'
import type { PeerPlan } from '../plan.ts'
import { isServer } from '../shape.ts'
import type { Confirmation } from './durability.ts'
import type { Recorded } from './judge.ts'
import { troubleOf } from './trouble.ts'

export type Verdict = 'kept' | 'early' | 'the sender had never met its cluster' | 'the sender was cut off from disks'

/** The time for which a peer can act on having no friends, after it has found one. */
export const lagMs = 100

/** A message that a client has repeated through another peer has several senders. */
export function verdictOf(evidence: Recorded, confirmation: Confirmation): Verdict {
  const { plan, history } = evidence
  const names = history.disks.batchesOf(confirmation.mark).map(({ author }) => history.names.get(author))
  const verdicts = plan.peers
    .filter(({ name }) => names.includes(name))
    .map((each) => judge(evidence, each, confirmation))
  return verdicts.find((each) => each === 'kept') ?? verdicts.find((each) => each !== 'early') ?? 'early'
}

function judge(evidence: Recorded, sender: PeerPlan, confirmation: Confirmation): Verdict {
  const { plan, history } = evidence
  const { mark, at, confirmedAt, disks: told = 1, isExact, asked = 0 } = confirmation
  const servers = plan.peers.filter(isServer).map(({ name }) => name)
  const others = servers.filter((name) => name !== sender.name)
  const holders = history.disks.syncedBy(mark, confirmedAt).map(({ peer }) => peer)
  const copies = holders.filter((peer) => others.includes(peer)).length
  const own = Number(!sender.ephemeral)
  if (holders.length < told || (isExact && !holders.includes(sender.name))) return 'early'
  const onDisks = copies + own * Number(holders.includes(sender.name))
  const isStrict = plan.mixed?.neverAlone === true && (!isExact || asked > 0)
  const isPromised =
    copies >= Math.min(told - 1, others.length) && (!isStrict || onDisks >= Math.min(2, servers.length))
  const usual = isExact ? 0 : Math.min(2, own + others.length)
  if (isPromised && onDisks >= usual) return 'kept'
  if (isStranger(evidence, sender, confirmation)) return 'the sender had never met its cluster'
  // A friend that has stopped is still listed while the sender redials it.
  const isRunning = (name: string) => {
    const last = history.peerNotes.findLast(
      (note) => note.peer === name && note.at <= confirmedAt && note.what !== 'lost',
    )
    return last?.what === 'started' && last.at <= at - lagMs
  }
  const isCutOff =
    fewestFriends(evidence, sender.name, others.filter(isRunning), { from: at - lagMs, to: confirmedAt }) <= copies &&
    (plan.mixed === undefined || troubleOf(evidence, [sender.name, ...others], at, confirmedAt) !== undefined)
  return isPromised && isCutOff ? 'the sender was cut off from disks' : 'early'
}

/** Such a sender cannot know its cluster's disks and settings. A sender in memory must have warned of that. */
function isStranger({ plan, history }: Recorded, sender: PeerPlan, { at, confirmedAt }: Confirmation): boolean {
  const { name, ephemeral } = sender
  if (isServer(sender) && plan.mixed?.neverAlone) return false
  const emptiedAt =
    history.peerNotes.findLast((note) => note.peer === name && note.what === 'lost' && note.at <= at)?.at ?? 0
  const events = history.reported.filter((each) => each.peer === name && each.at >= emptiedAt && each.at <= confirmedAt)
  const isOfServer = (id: PeerId) => plan.peers.some((peer) => isServer(peer) && peer.name === history.names.get(id))
  const hasMet = events.some(
    ({ event, at: metAt }) => event.type === 'friend-joined' && isOfServer(event.peer) && metAt < confirmedAt - lagMs,
  )
  return !hasMet && (!ephemeral || events.some(({ event }) => event.type === 'not-joined'))
}

/** Returns the smallest number of friends that the peer had among the named peers at any moment of the period. */
export function fewestFriends(
  { history }: Recorded,
  peer: string,
  among: readonly string[],
  { from, to }: { from: number; to: number },
): number {
  const startedAt =
    history.peerNotes.findLast((note) => note.peer === peer && note.what === 'started' && note.at <= to)?.at ?? 0
  const friends = new Set<string>()
  let fewest = Number.POSITIVE_INFINITY
  for (const { peer: by, at, event } of history.reported) {
    if (by !== peer || at < startedAt || at > to) continue
    if (at >= from) fewest = Math.min(fewest, friends.size)
    if (event.type === 'friend-left') friends.delete(event.peer)
    if (event.type !== 'friend-joined') continue
    const name = history.names.get(event.peer)
    if (name === undefined || among.includes(name)) friends.add(event.peer)
  }
  return Math.min(fewest, friends.size)
}
