/** Compares the definitions of both ends, and each queue's journal with what the destination has. */
import { existsSync } from 'node:fs'
import { bodyBytesHeader } from '../../../node/base/message/headers.ts'
import { countOf } from '../../output.ts'
import type { Setting, Verification } from '../migration.ts'
import { digestOf, Journal, sumOf } from './journal.ts'
import type { MovedQueue, QueueSystem } from './system.ts'

/** The bodies of a queue are read into memory, so a larger queue is only counted. */
const comparedBytesMax = 2 ** 30

export async function verifyQueues(system: QueueSystem, setting: Setting): Promise<Verification> {
  const { source, destination, warn } = setting
  const survey = await system.survey()
  const absent = new Set(survey.creates.flatMap(({ kind, name }) => (kind === 'queue' ? name : [])))
  const differences = [
    ...survey.creates.map(({ kind, name }) => ({ name: `${kind} ${name}`, what: `${destination.name} lacks it` })),
    ...survey.differences,
    ...(await system.obstacles()).map((what) => ({ name: source.name, what })),
  ]
  const advice = 'run the command as the user and on the machine of the migration, or give its --journal'
  if (!existsSync(setting.folder))
    differences.push({ name: 'journal', what: `${setting.folder} is missing: ${advice}` })
  const sizes = new Map((await setting.peer.inventory()).queues.map(({ storedName, bytes }) => [storedName, bytes]))
  let messages = 0
  for (const queue of survey.queues.filter(({ name }) => !absent.has(name))) {
    const differ = (what: string) => differences.push({ name: `queue ${queue.name}`, what })
    const { expected, excused } = await new Journal(setting.folder, queue.name).read()
    const left = (await queue.backlog()).messages
    if (left > 0 && !queue.isStream) differ(`${source.name} still has ${countOf(left, 'message')}`)
    const arrivals = await queue.arrivals()
    if (queue.isStream && left > arrivals.messages && !queue.hasLimits)
      differ(`${source.name} has ${countOf(left, 'message')}, and ${destination.name} has ${arrivals.messages}`)
    const count = sumOf(expected.values())
    const isTaken = queue.hasLimits || (arrivals.isConsumed && !queue.isStream)
    const unchecked = excused + (isTaken ? count : 0)
    if (unchecked > 0)
      warn(
        `queue ${queue.name}: consumers or limits may have removed ${countOf(unchecked, 'moved message')}, so these are not compared`,
      )
    if (isTaken) continue
    messages += count
    const isReadable = queue.storedName !== undefined && (sizes.get(queue.storedName) ?? 0) <= comparedBytesMax
    const missing = isReadable ? await missingIn(queue, expected, setting) : count - arrivals.messages
    if (missing > 0)
      differ(`${destination.name} lacks ${missing} of the ${count} moved messages, unless a consumer took them`)
  }
  return { messages, differences }
}

async function missingIn(
  { storedName = '' }: MovedQueue,
  expected: ReadonlyMap<string, number>,
  { peer }: Setting,
): Promise<number> {
  const missing = new Map(expected)
  const stored = await peer.queue<Uint8Array>(storedName, { codec: 'bytes' }).browse({ max: Number.POSITIVE_INFINITY })
  for (const { value, headers } of stored) {
    const digest = digestOf(value.subarray(0, Number(headers[bodyBytesHeader] ?? value.length)))
    missing.set(digest, Math.max(0, (missing.get(digest) ?? 0) - 1))
  }
  return sumOf(missing.values())
}
