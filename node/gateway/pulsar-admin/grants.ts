/** A grant on a topic is one alternative in the patterns of the user. `grantOn` defines it. */
import { z } from 'zod'
import { awaitedElsewhere } from '../../base/tasks.ts'
import { alternativesIn } from '../../base/wire/name-pattern.ts'
import type { Account } from '../../broker/accounts.ts'
import { grantOn } from '../../broker/permissions.ts'
import type { Call } from './call.ts'

export const actions = z.array(z.enum(['produce', 'consume']))
export type Actions = z.infer<typeof actions>
export const rights = { produce: 'write', consume: 'read' } as const

interface Place {
  namespace: string
  log: { name: string; id: string }
}

/** The latest change of each user. Tools grant several topics at once, and each change reads the previous result. */
const changes = new WeakMap<Account, Promise<unknown>>()

/** Returns the name of the topic, in the notation of a pattern. `^(?:NAME)$` is the stored form without an id. */
const topicIn = (alternative: string) => /^\^(?:\(\?:(.*)\)\$|(.*)\$@[\da-f]{16})$/.exec(alternative)?.slice(1).join('')

/** Whether an alternative of a pattern matches only one name. */
export function isOfTopic(alternative: string): boolean {
  return /^\^(\\\W|[^\\^$.*+?()[\]{}|])+\$$/.test(
    topicIn(alternative) === undefined ? alternative : `^${topicIn(alternative)}$`,
  )
}

/** Resolves with whether the user had a grant on the topic before. */
export function setGrant(call: Call, account: Account, place: Place, granted: Actions): Promise<boolean> {
  const onlyName = `^${topicIn(grantOn(place.log))}$`
  return replace(call, account, place, (each) => each === onlyName || isGrantIn(place, each), granted)
}

function isGrantIn({ log }: Place, alternative: string): boolean {
  return topicIn(alternative) === topicIn(grantOn(log))
}

/** Call this when a topic is deleted. Its grants would otherwise take up room in the patterns. */
export async function revokeGrants(call: Call, place: Place): Promise<void> {
  await call.broker.view.lookUp()
  const isGrant = (alternative: string) => isGrantIn(place, alternative)
  for (const account of call.broker.users.accounts.all()) {
    const { write, read } = patternsOf(account, place.namespace)
    if ([write, read].flatMap(alternativesIn).some(isGrant)) await replace(call, account, place, isGrant, [])
  }
}

function patternsOf(account: Account, namespace: string) {
  const found = account.summary().rights.find((each) => each.namespace === namespace)
  return found ?? { configure: '', write: '', read: '' }
}

/** Replaces the old alternatives with a grant. Resolves with whether the user had any of them. */
function replace(
  call: Call,
  account: Account,
  { namespace, log }: Place,
  isOld: (alternative: string) => boolean,
  granted: Actions,
) {
  const change = async () => {
    await call.broker.view.lookUp()
    const { configure, write, read } = patternsOf(account, namespace)
    const had = [write, read].flatMap(alternativesIn).some(isOld)
    const next = (pattern: string, action: Actions[number]) => {
      const others = alternativesIn(pattern).filter((each) => !isOld(each))
      return (granted.includes(action) ? [...others, grantOn(log)] : others).join('|')
    }
    const patterns = { configure, write: next(write, 'produce'), read: next(read, 'consume') }
    if (had || granted.length > 0) await call.peer.users.setRights(account.name, namespace, patterns)
    return had
  }
  const changing = (changes.get(account) ?? Promise.resolve()).then(change)
  changes.set(account, changing.catch(awaitedElsewhere))
  return changing
}
