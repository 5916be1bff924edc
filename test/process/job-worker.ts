/** A worker as an application would write it: `node job-worker.ts LOGIN QUEUES`. Prints a line for each attempt. */
import { randomUUID } from 'node:crypto'
import { writeSync } from 'node:fs'
import { setTimeout as sleep } from 'node:timers/promises'
import { packaged } from '../helper/package.ts'

const { connectPeer, FinalError } = await import(packaged('node/index'))
const [login, queues] = process.argv.slice(2).map((text) => JSON.parse(text))

async function handle(job) {
  // Each attempt has its own outcome, so a second ending would differ from the first.
  const mark = randomUUID()
  const children = (await job.children()).map(({ result, errors }) => result?.mark ?? errors.at(-1))
  writeSync(1, `${JSON.stringify({ id: job.id, mark })}\n`)
  await sleep(300)
  if (job.value.isDoomed) throw new FinalError(mark)
  return { mark, children }
}

const peer = await connectPeer(login)
for (const [name, rules] of Object.entries(queues)) peer.queue(name, rules).work(handle, { concurrency: 8 })
