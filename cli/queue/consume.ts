/** `grapevine queue consume`. */

import { findsOthers } from '../connect/open.ts'
import { type ConsumerArguments, type OpenedGroup, runConsumer } from '../consume/run.ts'
import { openQueue, type QueueCommandOptions } from './open.ts'

export async function consume(
  name: string,
  options: ConsumerArguments & QueueCommandOptions & { where?: string },
): Promise<void> {
  await runConsumer({ what: `queue ${name}` }, options, async (opened, stop): Promise<OpenedGroup> => {
    // Another peer may know the settings of the queue.
    await findsOthers(opened, stop)
    const queue = await openQueue(opened.peer, name, options)
    await queue.stats()
    return {
      work: (handler, asked) => queue.work(handler, { ...asked, where: options.where }),
      consume: (asked) => queue.consume({ ...asked, where: options.where }),
      drain: () => queue.drain(),
    }
  })
}
