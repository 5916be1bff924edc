/** `grapevine queue commit`. */

import { type Command, InvalidArgumentError } from 'commander'
import { storedNameOf } from '../../node/base/namespace.ts'
import { type AddressedMessage, GrapevineError } from '../../node/index.ts'
import { type PlaceOptions, withPeer } from '../connect/open.ts'
import { argumentOf } from '../input/text.ts'
import { note, writeJson } from '../output.ts'

type Pair = [queue: string, text: string]

export function defineCommit(command: Command): Command {
  return command
    .option('--send <queue=value>', 'send this value to the queue (repeatable)', pair)
    .option('--ack <queue=receipt>', 'acknowledge the message that `queue receive` returned (repeatable)', pair)
    .option('--job <json>', 'send a job that is given as in `peer.commit()`, such as a flow (repeatable)', job)
    .action(commit)
}

function pair(given: string, before: Pair[] = []): Pair[] {
  const text = argumentOf(given)
  const at = text.indexOf('=')
  if (at > 0) return [...before, [text.slice(0, at), text.slice(at + 1)]]
  throw new InvalidArgumentError('Give the name of the queue first, as in jobs=TEXT.')
}

function job(given: string, before: AddressedMessage[] = []): AddressedMessage[] {
  try {
    return [...before, JSON.parse(argumentOf(given))]
  } catch (error) {
    throw new InvalidArgumentError(`Give JSON, as in {"queue":"jobs","value":7}: ${(error as Error).message}`)
  }
}

async function commit(
  options: PlaceOptions & { send?: Pair[]; ack?: Pair[]; job?: AddressedMessage[] },
): Promise<void> {
  const { namespace } = options
  // A commit takes stored names. The peer refuses the empty name that stands for an invalid one.
  const stored = (name: string) => (namespace === undefined ? name : (storedNameOf(namespace, name) ?? ''))
  const placed = (message: AddressedMessage): AddressedMessage => ({
    ...message,
    ...(typeof message?.queue === 'string' && { queue: stored(message.queue) }),
    ...(Array.isArray(message?.children) && { children: message.children.map(placed) }),
  })
  const texts = (options.send ?? []).map(([queue, value]) => ({ queue, value, codec: 'text' as const }))
  const send = [...texts, ...(options.job ?? [])].map(placed)
  if (namespace !== undefined && send.some(({ queue }) => queue === undefined))
    throw new GrapevineError('InvalidOption', 'with --namespace, each job must name a `queue`', { option: 'job' })
  const ack = (options.ack ?? []).map(([topic, receipt]) => ({ topic: stored(topic), receipt }))
  await withPeer(options, ({ peer }) => peer.commit({ send, ack }))
  if (options.json) await writeJson({ sent: send.length, acknowledged: ack.length })
  else note(`committed: sent ${send.length}, acknowledged ${ack.length}`)
}
