/** The loss of a whole zone. A drawn fault names one peer, and `../zones.ts` widens it to that peer's zone. */
import { z } from 'zod'
import { refs } from '../scenario/refs.ts'
import { fault, type SimulatedFault } from './fault.ts'
import { cutOff } from './network.ts'

const ways = ['power', 'cut'] as const

export interface ZoneOutage {
  peers: string[]
  /** After `cut`, the peers keep running and reach only each other. */
  how: (typeof ways)[number]
}

export const zoneOutage: SimulatedFault<ZoneOutage> = fault<ZoneOutage>({
  scenario: z
    .strictObject({ peers: refs, how: z.enum(ways, { error: "takes 'power' or 'cut'" }).default('power') })
    .transform(({ peers, how }) => (find) => [{ peers: find(peers, 'peers'), how }]),
  draw: ({ random, peer }) => ({ peers: [peer], how: random.pick(ways) }),
  begin: (target, { peers, how }) => {
    if (how === 'cut') return target.cut(cutOff(peers))
    const ends = peers.map((peer) => target.cutPower(peer))
    return () => {
      for (const end of ends) end()
    }
  },
  flags: { losesData: false, hitsAll: false, disturbs: 'links', real: false },
})
