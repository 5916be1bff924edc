import type { Peer } from '../../../node/index.ts'
import type { TemporaryQueues } from '../../../node/messaging/queue/temporary/queues.ts'

/** The temporary queues of a peer in this process. */
export function temporaryOf(peer: Peer): TemporaryQueues {
  return (peer as Peer & { temporary: TemporaryQueues }).temporary
}
