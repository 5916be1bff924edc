/** Checks and messages that the verbs `show`, `create` and `delete` of all nouns share. */
import { setTimeout as sleep } from 'node:timers/promises'
import { GrapevineError } from '../../node/index.ts'
import { note, writeJson } from '../output.ts'

/** How long a topic, queue or group that was created on another peer may take to become known here. */
const discoveryMs = 3_000

/** Calls `find` until it returns a result. Returns undefined if there is none after `discoveryMs`. */
export async function discover<T>(find: () => Promise<T | undefined>, stop: AbortSignal): Promise<T | undefined> {
  for (const end = Date.now() + discoveryMs; ; await sleep(100)) {
    const found = await find()
    if (found !== undefined || stop.aborted || Date.now() > end) return found
  }
}

export function notFound(noun: string, name: string): GrapevineError<'InvalidOption'> {
  const sentence = `there is no ${noun} ${name}: \`grapevine ${noun} list\` shows the ${noun}s that this peer knows`
  return new GrapevineError('InvalidOption', sentence, { option: noun })
}

/**
 * Keeps `create` from changing an object that exists. Throws `InvalidOption` if a setting in `asked` differs from the
 * one in `has`. Null, false and a missing setting all mean that the setting is off.
 */
export function requireSameSettings(noun: string, name: string, asked: object, has: object): void {
  const plain = (value: unknown) => (value === null || value === false ? undefined : value)
  const differing = Object.entries(asked)
    .filter(([key, value]) => value !== undefined && plain(value) !== plain(Reflect.get(has, key)))
    .map(([key]) => `${key} is ${Reflect.get(has, key) ?? 'not set'}`)
  if (differing.length === 0) return
  const sentence = `${noun} ${name} already exists with other settings (${differing.join(', ')}): use \`grapevine ${noun} set\` to change settings, or delete the ${noun} first`
  throw new GrapevineError('InvalidOption', sentence, { option: noun })
}

export function noteCreated(noun: string, name: string, isNew: boolean): void {
  note(isNew ? `created ${noun} ${name}` : `${noun} ${name} already exists`)
}

export async function reportDeleted(noun: string, name: string, json: boolean | undefined): Promise<void> {
  if (json) await writeJson({ deleted: name })
  else note(`deleted ${noun} ${name}`)
}
