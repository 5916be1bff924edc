/** Implements the actions TagResource, UntagResource and ListTagsForResource. */
import { limits } from '../../base/limits.ts'
import type { Tree } from '../sqs/query.ts'
import type { Call } from './call.ts'
import { invalid, SnsError } from './error.ts'
import { type Topic, topicIn } from './topic.ts'
import { neededText, type Texts, textIn, textsIn, treesIn } from './wire.ts'

/** Tags are stored under `tag:KEY`, so that a key such as `__proto__` is harmless. */
const prefix = 'tag:'

export async function tagResource(call: Call): Promise<object> {
  const tags = tagsIn(call.input)
  const topic = await resourceIn(call)
  await topic.change('tags', (known) => counted({ ...known, ...tags }))
  return {}
}

export async function untagResource(call: Call): Promise<object> {
  const gone = new Set(textsIn(call.input, 'TagKeys').map((key) => `${prefix}${key}`))
  const topic = await resourceIn(call)
  await topic.change('tags', (known) => Object.fromEntries(Object.entries(known).filter(([key]) => !gone.has(key))))
  return {}
}

export async function listTagsForResource(call: Call): Promise<object> {
  const { tags } = await (await resourceIn(call)).get()
  return { Tags: Object.entries(tags).map(([key, Value]) => ({ Key: key.slice(prefix.length), Value })) }
}

/** Returns the tags of a request in their stored form. */
export function tagsIn(input: Tree): Texts {
  const tags: Record<string, string> = {}
  for (const tag of treesIn(input, 'Tags', 'member')) {
    const [key, value] = [neededText(tag, 'Key'), textIn(tag, 'Value') ?? '']
    if (key === '' || key.length > 128 || value.length > 256)
      throw invalid('Tags Reason: A key has 1 to 128 characters, and a value has up to 256')
    if (`${prefix}${key}` in tags) throw invalid('Duplicated keys are not allowed.')
    tags[`${prefix}${key}`] = value
  }
  return counted(tags)
}

function counted(tags: Texts): Texts {
  if (Object.keys(tags).length <= limits.snsTagsMax) return tags
  throw new SnsError('TagLimitExceeded', `A topic takes at most ${limits.snsTagsMax} tags.`)
}

async function resourceIn(call: Call): Promise<Topic> {
  const topic = topicIn(call, 'ResourceArn')
  if ((await topic.find()) === undefined) throw new SnsError('ResourceNotFound', 'Resource does not exist')
  return topic
}
