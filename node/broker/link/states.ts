/** Collects the connections of links from all peers of the cluster. */
import { z } from 'zod'
import { within } from '../../base/async.ts'
import { limits } from '../../base/limits.ts'
import type { PeerId } from '../../base/types.ts'
import type { ForwardParts } from '../forward/parts.ts'
import { flowsShape } from './flows.ts'
import { channelReport } from './frames.ts'

const state = z.object({
  link: z.string(),
  state: z.enum(['connected', 'offline', 'refused']),
  sinceMs: z.number(),
  silentMs: z.number().optional(),
  address: z.string().optional(),
  problem: z.string().optional(),
  /** These three are set on a hub. `reported` is what the site says of its sources. */
  accepted: flowsShape.optional(),
  reported: z.array(channelReport).optional(),
  /** The problems of this side's forwarders. */
  sent: z.array(channelReport).optional(),
})
export type LinkState = z.infer<typeof state>

/** The answer has the states of the links after `after`, as far as they fit into a frame. */
const statesCall = {
  name: 'link-states',
  request: z.object({ after: z.string() }),
  answer: z.object({ states: z.array(state), isLast: z.boolean() }),
}

export function serveStates({ calls }: ForwardParts, own: () => LinkState[]): void {
  calls.serve(statesCall, ({ after }) => {
    const all = own().filter(({ link }) => link > after)
    all.sort((a, b) => (a.link < b.link ? -1 : 1))
    let bytes = 0
    const end = all.findIndex((each, at) => {
      bytes += JSON.stringify(each).length
      return at > 0 && bytes > limits.frameBytesMax / 4 && each.link !== all[at - 1]?.link
    })
    return { states: end < 0 ? all : all.slice(0, end), isLast: end < 0 }
  })
}

/** Leaves out the peers that do not answer. */
export async function gatherStates({
  calls,
  members,
  steady,
}: ForwardParts): Promise<(LinkState & { peer: PeerId })[]> {
  const ask = async (peer: PeerId) => {
    const found: (LinkState & { peer: PeerId })[] = []
    for (let isLast = false; !isLast; ) {
      const request = { after: found.at(-1)?.link ?? '' }
      const answer = await within(steady, limits.forwardSlowMs, (signal) =>
        calls.call(peer, statesCall, request, signal),
      )
      for (const each of answer?.states ?? []) found.push({ ...each, peer })
      isLast = answer?.isLast !== false || answer.states.length === 0
    }
    return found
  }
  const others = members.cards().filter(({ peer }) => peer !== members.me && !members.isUnreachable(peer))
  return (await Promise.all([members.me, ...others.map(({ peer }) => peer)].map(ask))).flat()
}
