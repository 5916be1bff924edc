/** `grapevine peer delete`. */
import { setTimeout as sleep } from 'node:timers/promises'
import type { Member, Peer } from '../../node/index.ts'
import { type PlaceOptions, withPeer } from '../connect/open.ts'
import { countOf, note, peerText, tellIfUnexpected, writeJson } from '../output.ts'
import { aborted } from '../process/stop.ts'

const progressMs = 1_000

export async function remove(
  name: string,
  options: PlaceOptions & { force?: boolean; timeout?: number },
): Promise<void> {
  await withPeer(options, async ({ peer }, stop) => {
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
