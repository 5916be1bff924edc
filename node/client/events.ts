/**
 * Streams events over the local API. A reader that is too slow loses its oldest events. Events that occur while the
 * client is disconnected are lost too.
 */

import { endable, Inbox } from '../base/inbox.ts'
import { limits } from '../base/limits.ts'
import type { SocketPath } from '../gateway/http/api/api.ts'
import { errorOf } from '../gateway/http/failures.ts'
import type { RemoteOwner } from './owner.ts'
import { Stream } from './stream.ts'

export function remoteEvents<E>(
  owner: RemoteOwner,
  path: SocketPath,
  first?: (isAgain: boolean) => object | Promise<object>,
): AsyncIterable<E> {
  const inbox = new Inbox<E>(limits.eventsMax)
  const stream = new Stream(owner.link, {
    opening: async (isAgain) => ({ path, ...(first && { first: await first(isAgain) }) }),
    onText: (text) => {
      const event = JSON.parse(text)
      if (event.type === 'error') stream.fail(errorOf(event, 500))
      else if (event.type !== 'ready') inbox.push(event)
    },
    onFailed: (error) => {
      owner.release(open)
      inbox.fail(error)
    },
  })
  const end = () => {
    owner.release(open)
    stream.close()
    inbox.end()
  }
  const open = { close: end }
  owner.adopt(open)
  return endable(inbox[Symbol.asyncIterator](), () => {
    inbox.clear()
    end()
  })
}
