/** `grapevine peer delete`. */
import { setTimeout as sleep } from 'node:timers/promises'
import type { Member, Peer } from '../../node/index.ts'
import { type PlaceOptions, warn, withPeer } from '../connect/open.ts'
import { countOf, note, peerText, tellIfUnexpected, writeJson } from '../output.ts'
import { aborted } from '../process/stop.ts'

const progressMs = 1_000

export async function remove(
  name: string,
  options: PlaceOptions & { force?: boolean; timeout?: number },
): Promise<void> {
  await withPeer(options, async ({ peer }, stop) => {
    if (options.force) tellLosses(name, await peer.peers())
    const over = new AbortController()
    showProgress(peer, over.signal).catch(tellIfUnexpected)
    const removing = peer.removePeer(name, { force: options.force, timeoutMs: options.timeout })
    const member = await Promise.race([removing, aborted(stop)]).finally(() => over.abort())
    if (member === undefined) {
      note('stopped waiting, but the data continues to move: `grapevine peer list` shows the state of the removal')
      process.exitCode = 1
    } else if (options.json) await writeJson({ deleted: member.id })
    else note(`removed peer ${peerText(member)}`)
  })
}

/** A running member hands its data over even if its removal is forced. */
function tellLosses(name: string, all: readonly Member[]): void {
  const member = all.find((each) => each.name === name || each.id.endsWith(name))
  if (member === undefined || member.state === 'running') return
  const running = all.filter(({ state }) => state === 'running')
  const topics = member.topics.filter((topic) => !running.some((each) => each.topics.includes(topic)))
  const votersOf = (some: readonly Member[], { log, partition }: Member['votes'][number]): number =>
    some.filter(({ votes }) => votes.some((vote) => vote.log === log && vote.partition === partition)).length
  const logs = new Set(
    member.votes.flatMap((vote) => (2 * votersOf(running, vote) > votersOf(all, vote) ? [] : (vote.queue ?? vote.log))),
  )
  warn(`removing ${peerText(member)} by force loses what no remaining member has`)
  if (topics.length > 0) warn(`no running member stores: ${topics.join(', ')}`)
  if (logs.size > 0)
    warn(`these logs and queues lack a majority, and may lose their latest records: ${[...logs].join(', ')}`)
}

async function showProgress(peer: Peer, signal: AbortSignal): Promise<void> {
  for (let before = ''; ; await sleep(progressMs, undefined, { signal })) {
    const text = (await peer.peers()).flatMap(progressOf).join('; ')
    if (text !== before && text !== '' && !signal.aborted) note(text)
    before = text
  }
}

function progressOf({ left, ...member }: Member): string[] {
  if (left === undefined) return []
  return [`${peerText(member)}: ${countOf(left.votes, 'vote')} and ${countOf(left.topics, 'topic')} left to move`]
}
