/** The keys under which the replicas keep their election state and their base files in the state database. */
import type { Random, StateDb } from '../../../base/ports.ts'
import type { TopicName } from '../../../base/types.ts'
import { synced } from '../../../storage/store/feed-state.ts'
import type { BaseFiles } from '../snapshot/stored-base.ts'
import type { Promised } from './campaign.ts'
import { beginning } from './position.ts'

const folderKey = 'log/folder'
const promisePrefix = 'log/promised/'
const basePrefix = 'log/base/'
const shedPrefix = 'log/shed/'

/** Returns the random id of the data directory, and chooses the id on the first start. */
export async function folderIdOf(state: StateDb, random: Random): Promise<string> {
  const known = await state.get(folderKey)
  const id = Buffer.from(known ?? random.bytes(8))
  if (known === undefined) await state.put(folderKey, id, synced)
  return id.toString('hex')
}

/** Yields the partitions that have saved election state. */
export async function* savedPartitions(state: StateDb): AsyncGenerator<TopicName> {
  for await (const key of state.keys({ gte: promisePrefix, lt: `${promisePrefix}\uffff` }))
    yield key.slice(promisePrefix.length) as TopicName
}

/** Yields the partitions whose replica was deleted after a move. They keep their election state. */
export async function* shedPartitions(state: StateDb): AsyncGenerator<TopicName> {
  for await (const key of state.keys({ gte: shedPrefix, lt: `${shedPrefix}\uffff` }))
    yield key.slice(shedPrefix.length) as TopicName
}

export function saveShed(state: StateDb, topic: TopicName, isShed: boolean): Promise<void> {
  const key = `${shedPrefix}${topic}`
  return isShed ? state.put(key, new Uint8Array(0)) : state.del(key, synced)
}

export async function readPromise(state: StateDb, topic: TopicName): Promise<Promised> {
  const value = await state.get(`${promisePrefix}${topic}`)
  const none = { term: 0, candidate: undefined, held: beginning, isAlone: false, isUnsure: false }
  return value === undefined ? none : { ...none, ...(JSON.parse(Buffer.from(value).toString()) as Promised) }
}

export function savePromise(state: StateDb, topic: TopicName, promised: Promised): Promise<void> {
  return state.put(`${promisePrefix}${topic}`, Buffer.from(JSON.stringify(promised)), synced)
}

export function baseFilesOf(state: StateDb, topic: TopicName): BaseFiles {
  const folder = `${basePrefix}${topic}/`
  return {
    get: (name) => state.get(`${folder}${name}`),
    put: (name, bytes) => state.put(`${folder}${name}`, bytes, synced),
    clear: (prefix) => state.clear({ gte: `${folder}${prefix}`, lt: `${folder}${prefix}\uffff` }),
  }
}

export async function removeState(state: StateDb, topic: TopicName): Promise<void> {
  await state.del(`${promisePrefix}${topic}`)
  await state.del(`${shedPrefix}${topic}`)
  await baseFilesOf(state, topic).clear('')
}
