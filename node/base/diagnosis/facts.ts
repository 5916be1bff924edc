import type {
  Balance,
  ClusterInventory,
  LinkSummary,
  LogStatus,
  Member,
  MeshPeer,
  Peer,
  PeerStatus,
  Shortfall,
  TopicStatus,
} from '../types.ts'

export interface Facts {
  status?: PeerStatus
  mesh?: MeshPeer[]
  topics?: TopicStatus[]
  inventory?: ClusterInventory | undefined
  /** The age of a backlog's oldest message from which the backlog counts as stuck. Default: `limits.stuckMs`. */
  stuckMs?: number | undefined
  logs?: LogStatus[]
  links?: LinkSummary[]
  members?: Member[]
  shortfalls?: Shortfall[]
  balance?: Balance
  /** The time on this machine when the other peers reported their clocks. */
  at: number
}

export interface Time {
  now(): number
  sleep(ms: number): Promise<unknown>
}

const meshMs = 2_000
/** The time that a new topic or log gets to acquire its replicas before a shortfall counts. */
const settleMs = 3_000

export async function gatherFacts(peer: Peer, time: Time): Promise<Facts> {
  // Taken when the other peers answer, because counting the backlog of groups and queues can take longer.
  let at = 0
  const [status, mesh, topics, [inventory], logs, members, shortfalls, [balance], links] = await Promise.all([
    peer.status(),
    peer.mesh({ timeoutMs: meshMs }).finally(() => {
      at = time.now()
    }),
    peer.topics(),
    orNone(async () => [await peer.inventory()]),
    logStatusesOf(peer),
    orNone(() => peer.peers()),
    orNone(() => lastingShortfalls(peer, time)),
    orNone(async () => [await peer.balance()]),
    orNone(() => peer.links.list()),
  ])
  return { status, mesh, topics, inventory, logs, members, shortfalls, balance, links, at }
}

/** Returns the shortfalls that still exist after `settleMs`. */
async function lastingShortfalls(peer: Peer, { sleep }: Time): Promise<Shortfall[]> {
  const idOf = ({ kind, name, partition }: Shortfall) => `${kind} ${name} ${partition}`
  const first = new Set((await peer.shortfalls()).map(idOf))
  if (first.size === 0) return []
  await sleep(settleMs)
  return (await peer.shortfalls()).filter((shortfall) => first.has(idOf(shortfall)))
}

/** Omits a log whose status cannot be read. */
export async function logStatusesOf(peer: Peer): Promise<LogStatus[]> {
  const logs = await orNone(() => peer.logs())
  const states = await Promise.allSettled(logs.map(({ name }) => peer.log(name).status()))
  return states.flatMap((state) => (state.status === 'fulfilled' ? [state.value] : []))
}

async function orNone<T>(list: () => Promise<T[]>): Promise<T[]> {
  try {
    return await list()
  } catch {
    // A diagnosis is needed most when calls fail, so it goes on with the facts that it has.
    return []
  }
}
