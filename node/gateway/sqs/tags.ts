/** Implements the SQS actions TagQueue, UntagQueue and ListQueueTags. */
import { type Call, queueOf } from './call.ts'
import { SqsError } from './error.ts'
import { textMapIn, textsIn } from './input.ts'

const tagsMax = 50

export async function tagQueue(call: Call): Promise<object> {
  const { name } = await queueOf(call)
  const tags = { ...call.queues.tagsOf(name), ...textMapIn(call.input, 'Tags') }
  checkTags(tags)
  await call.queues.setTags(name, tags)
  return {}
}

export async function untagQueue(call: Call): Promise<object> {
  const { name } = await queueOf(call)
  const gone = textsIn(call.input, 'TagKeys')
  const left = Object.entries(call.queues.tagsOf(name)).filter(([key]) => !gone.includes(key))
  await call.queues.setTags(name, Object.fromEntries(left))
  return {}
}

export async function listQueueTags(call: Call): Promise<object> {
  const { name } = await queueOf(call)
  const tags = call.queues.tagsOf(name)
  return Object.keys(tags).length > 0 ? { Tags: tags } : {}
}

export function checkTags(tags: Readonly<Record<string, string>>): void {
  const all = Object.entries(tags)
  if (all.length <= tagsMax && all.every(([key, value]) => key !== '' && key.length <= 128 && value.length <= 256))
    return
  const sentence = `A queue takes at most ${tagsMax} tags, with keys of 1 to 128 characters and values of up to 256.`
  throw new SqsError('InvalidParameterValueException', sentence)
}
