/** `grapevine queue push` and `grapevine queue unpush`. */
import { type Command, Option } from 'commander'
import type { PushStatus } from '../../node/index.ts'
import type { PlaceOptions } from '../connect/open.ts'
import { atLeastOne, period, periodText } from '../options/argument.ts'
import { countOf, note, tell, write, writeJson } from '../output.ts'
import { withExistingQueue, withQueue } from './open.ts'

interface PushCommandOptions extends PlaceOptions {
  secret?: string
  concurrency?: number
  timeout?: number
}

export function definePush(command: Command): Command {
  const secret = new Option(
    '--secret <secret>',
    'the key that signs the requests: whsec_, followed by 24 to 64 bytes in base64. Set it in the variable, because other accounts can see a command line (default: the present secret, or a new one)',
  )
  return command
    .argument('<queue>')
    .argument('<url>')
    .addOption(secret.env('GRAPEVINE_PUSH_SECRET'))
    .option('--concurrency <n>', 'how many requests each peer has open at a time (default: 8)', atLeastOne)
    .option('--timeout <duration>', 'the time for one attempt (default: 15s)', period)
    .action(push)
}

async function push(name: string, url: string, given: PushCommandOptions): Promise<void> {
  const { secret, concurrency, timeout: timeoutMs, ...place } = given
  const asked = { secret, concurrency, timeoutMs }
  const pushed = await withQueue(name, place, (queue) => queue.push(url, asked))
  if (given.json) return writeJson({ name, ...pushed })
  if (pushed.state === 'not-allowed') tell(`${pushed.problem}, so the messages wait: see \`grapevine up --allow-push\``)
  note(`queue ${name} is pushed to ${pushed.url}${secret === undefined ? ', and signed with this secret:' : ''}`)
  if (secret === undefined) await write(`${pushed.secret}\n`)
}

export async function unpush(name: string, options: PlaceOptions): Promise<void> {
  const stopped = await withExistingQueue(name, options, (queue) => queue.stopPush())
  if (options.json) await writeJson({ name, stopped })
  else note(`queue ${name} ${stopped ? 'is no longer pushed' : 'has no push'}`)
}

export function pushRows(status: PushStatus | undefined): string[][] {
  if (status === undefined) return []
  const { url, state, problem, peers, concurrency, timeoutMs } = status
  return [
    ['pushed to', url],
    ['push', problem === undefined ? state : `${state}: ${problem}`],
    ['pushed by', `${countOf(peers.length, 'peer')}, ${concurrency} at a time, within ${periodText(timeoutMs)}`],
  ]
}
