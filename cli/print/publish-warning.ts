/** Tells the user of `grapevine pub` when the name belongs to a log or a queue, which have commands of their own. */
import { setTimeout as sleep } from 'node:timers/promises'
import type { Peer } from '../../node/index.ts'
import { commandText, note, paint, tell } from '../output.ts'

/** Publishing does not wait longer than this for the check, which may ask other peers. */
const checkMs = 2_000

export async function warnOfOtherKind(peer: Peer, name: string, namespace = '/'): Promise<void> {
  const asking = peer.namespaces.get(namespace)
  const { logs = [], queues = [] } = (await Promise.race([asking, sleep(checkMs, undefined, { ref: false })])) ?? {}
  if (logs.includes(name))
    tell(
      `${paint('yellow', `${name} is a log`)}, but \`pub\` publishes to a separate topic of that name, which readers of the log do not see. Use ${commandText('log append', [name])} to append to the log.`,
    )
  if (queues.includes(name))
    note(
      `${name} is a queue, so its consumers receive these records as messages. ${commandText('queue send', [name])} also offers delays and priorities, and respects a length limit that rejects messages.`,
    )
}
