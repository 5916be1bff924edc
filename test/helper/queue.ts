import type { Queue } from '../../node/index.ts'

/** Reading a queue does not create it. A change does, even one that asks only for a default. */
export async function createQueue(queue: Pick<Queue<unknown>, 'configure'>): Promise<void> {
  await queue.configure({ paused: null })
}
