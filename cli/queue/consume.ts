/** `grapevine queue consume`. */

import { findsOthers } from '../connect/open.ts'
import { type ConsumerArguments, type OpenedGroup, runConsumer } from '../consume/run.ts'
import { openQueue, type QueueCommandOptions } from './open.ts'

export async function consume(
  name: string,
  options: ConsumerArguments & QueueCommandOptions & { where?: string },
): Promise<void> {
  await runConsumer({ what: `queue ${name}` }, options, async (opened, stop) => {
    // Another peer may know the settings of the queue.
    await findsOthers(opened, stop)
    const queue = await openQueue(opened.peer, name, options)
    const group: OpenedGroup['group'] = {
      consume: (asked) => queue.consume({ ...asked, where: options.where }),
      drain: () => queue.drain(),
    }
    return { group, leaseMs: (await queue.stats()).settings.visibilityMs }
  })
}
