/**
 * Remembers how far a removed flow had come, so that it continues when it is added again. Its subscription or group
 * cannot stay, because that would hold back retention and count against quotas. A lost bookmark only repeats messages.
 * Subjects have no retention, so their session does stay, for `limits.meshLinkParkedMs`.
 */
import { limits } from '../../base/limits.ts'
import type { ForwardParts } from '../forward/parts.ts'
import { forgetExpiring } from '../forward/subject-source.ts'
import { bookmarks, hashOf } from './entries.ts'
import type { Channel } from './flows.ts'

export type Bookmark = NonNullable<ReturnType<typeof bookmarks.get>>
type Flow = { readonly link: string; readonly channel: Channel }

const nameOf = ({ link, channel }: Flow): string => `${link}/${hashOf(channel.id)}`

function namesOf(parts: ForwardParts, link: string): string[] {
  return bookmarks.all(parts).flatMap(([name]) => (name.startsWith(`${link}/`) ? name : []))
}

export function bookmarkOf(parts: ForwardParts, flow: Flow): Bookmark | undefined {
  return bookmarks.get(parts, nameOf(flow))
}

export async function addToBookmark(parts: ForwardParts, flow: Flow, change: Bookmark): Promise<void> {
  const known = bookmarkOf(parts, flow)
  const bookmark = { ...known, ...change }
  if (JSON.stringify(bookmark).length > limits.meshLinkBookmarkBytesMax) return
  if (known === undefined && namesOf(parts, flow.link).length >= limits.meshLinkFlowsMax) return
  await bookmarks.put(parts, nameOf(flow), bookmark)
}

export async function forgetBookmarks(parts: ForwardParts, link: string): Promise<void> {
  const forget = async (name: string): Promise<void> => {
    const session = bookmarks.get(parts, name)?.session
    if (session !== undefined) await forgetExpiring(parts, session.namespace, session.key)
    await bookmarks.put(parts, name, undefined)
  }
  await Promise.all(namesOf(parts, link).map(forget))
}
