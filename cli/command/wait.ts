import { setTimeout as sleep } from 'node:timers/promises'
import { type Command, Option } from 'commander'
import { connectPeer, GrapevineError, isError } from '../../node/index.ts'
import { withRunningApi } from '../connect/open.ts'
import { atLeastOne, folder, period, periodText } from '../options/argument.ts'
import { apiDescription } from '../options/shared-options.ts'
import { writeJson } from '../output.ts'

interface WaitOptions {
  data?: string
  api?: string
  peers?: number
  timeout: number
  json?: boolean
}

const pollMs = 100

export function addWait(program: Command): void {
  program
    .command('wait')
    .description('Wait until a peer accepts clients.')
    .option('--data <dir>', 'the data directory of the peer (default: $XDG_DATA_HOME/grapevine/default)', folder)
    .option('--api <host:port>', apiDescription)
    .option('--peers <n>', 'also wait until this many members of the cluster are running', atLeastOne)
    .addOption(new Option('--timeout <duration>', 'fail after this time').argParser(period).default(60_000, '1m'))
    .option('--json', 'print the result as JSON')
    .action(wait)
}

async function wait(options: WaitOptions): Promise<void> {
  const over = AbortSignal.timeout(options.timeout)
  const timedOut = new Promise<void>((resolve) => over.addEventListener('abort', () => resolve()))
  let obstacle: string | undefined = 'the peer does not answer'
  const poll = async () => {
    for (obstacle = await obstacleOf(options); obstacle && !over.aborted; obstacle = await obstacleOf(options))
      await sleep(pollMs)
  }
  await Promise.race([poll(), timedOut])
  if (obstacle === undefined) return options.json ? writeJson({ ready: true }) : undefined
  throw new GrapevineError('ApiFailed', `not ready after ${periodText(options.timeout)}: ${obstacle}`, { status: 0 })
}

/** Returns undefined if the peer is ready. */
async function obstacleOf({ peers = 1, ...place }: WaitOptions): Promise<string | undefined> {
  try {
    const peer = await withRunningApi(place, (found) => connectPeer({ ...found, patienceMs: 0 }))
    if (peer === undefined) return 'no peer runs'
    try {
      const { state } = await peer.status()
      if (state !== 'open') return `the state of the peer is ${state}`
      const running = peers === 1 ? 1 : (await peer.peers()).filter((each) => each.state === 'running').length
      return running < peers ? `${running} of ${peers} members are running` : undefined
    } finally {
      await peer.close()
    }
  } catch (error) {
    if (isError(error, 'ApiFailed')) return error.message
    throw error
  }
}
