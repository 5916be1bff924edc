/** The restart of a router. A drawn fault names any peer, and `../routers.ts` moves it to a peer behind a router. */
import { refs } from '../scenario/refs.ts'
import { fault, type SimulatedFault } from './fault.ts'

export interface RouterRestart {
  peers: string[]
}

/** The router passes nothing while it is down. It forgets all connections, and tells neither end of them. */
export const routerRestart: SimulatedFault<RouterRestart> = fault<RouterRestart>({
  scenario: refs.transform((peers) => (find) => [{ peers: find(peers) }]),
  draw: ({ peer }) => ({ peers: [peer] }),
  begin: (target, { peers }) => {
    for (const peer of peers) target.silenceAll(peer)
    return target.cut((from, to) => peers.includes(from) || peers.includes(to))
  },
  flags: { losesData: false, hitsAll: false, disturbs: 'links', real: false },
})
