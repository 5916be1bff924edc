/** Tells the user of a command for topics that the name is a log's or a queue's, which have commands of their own. */
import { setTimeout as sleep } from 'node:timers/promises'
import type { Peer } from '../../node/index.ts'
import { commandText, note, paint, tell } from '../output.ts'

/** A command does not wait longer than this for the check, which may ask other peers. */
const checkMs = 2_000

async function namesIn(peer: Peer, namespace = '/'): Promise<{ logs?: string[]; queues?: string[] }> {
  return Promise.race([peer.namespaces.get(namespace), sleep(checkMs, {}, { ref: false })])
}

/** `instead` is the command that does the same for a log. */
export async function warnOfLog(peer: Peer, name: string, instead: string, namespace?: string): Promise<void> {
  if (!(await namesIn(peer, namespace)).logs?.includes(name)) return
  const advice = `Use ${commandText(instead, [name])} for the log.`
  tell(`${paint('yellow', `${name} is a log`)}, but this command reads a separate topic of that name. ${advice}`)
}

export async function warnOfOtherKind(peer: Peer, name: string, namespace?: string): Promise<void> {
  const { logs = [], queues = [] } = await namesIn(peer, namespace)
  if (logs.includes(name))
    tell(
      `${paint('yellow', `${name} is a log`)}, but \`pub\` publishes to a separate topic of that name, which readers of the log do not see. Use ${commandText('log append', [name])} to append to the log.`,
    )
  if (queues.includes(name))
    note(
      `${name} is a queue, so its consumers receive these records as messages. ${commandText('queue send', [name])} also offers delays and priorities, and respects a length limit that rejects messages.`,
    )
}
