/** Implements `peer.commit` and `peer.schedules` over the local API. */

import { GrapevineError, isError } from '../base/errors.ts'
import { limits } from '../base/limits.ts'
import { checkSchedule, checkWork } from '../base/message/addressed.ts'
import type { AddressedMessage, CommitWork, Schedules } from '../base/types.ts'
import type { Input } from '../gateway/http/api/api.ts'
import { codecOf } from '../messaging/topic/codec.ts'
import type { RemoteOwner } from './owner.ts'
import { wasNotSent } from './socket.ts'

export async function remoteCommit(owner: RemoteOwner, work: CommitWork): Promise<void> {
  owner.assertConnected()
  const { send, ack } = checkWork(work)
  const body = checkSize({ send: send.map(jsonOf), ack })
  try {
    await owner.track(owner.link.ask('POST /v1/commit', body))
  } catch (error) {
    if (!isError(error, 'ApiFailed') || error.data.status !== 0 || wasNotSent(error)) throw error
    const sentence = 'the peer did not answer the commit: either all or none of the transaction takes effect'
    throw new GrapevineError('CommitUnknown', sentence, { id: '' }, error)
  }
}

export function remoteSchedules(owner: RemoteOwner): Schedules {
  return {
    async add(message, schedule) {
      owner.assertOpen()
      checkSchedule(message, schedule)
      const body = checkSize({ message: jsonOf(message), schedule })
      return (await owner.track(owner.link.ask('POST /v1/schedule/add', body))).id
    },
    list: () => owner.ask('GET /v1/schedules'),
    cancel: async (id) => (await owner.ask('POST /v1/schedule/cancel', { id })).isCancelled,
  }
}

/** The peer may close the connection in the middle of a larger request, which would look like an unknown outcome. */
function checkSize<B>(body: B): B {
  const [bytes, limitBytes] = [Buffer.byteLength(JSON.stringify(body)), limits.apiBodyBytesMax]
  if (bytes <= limitBytes) return body
  const sentence = `the request has ${bytes} bytes in base64, the limit is ${limitBytes}: send fewer or smaller messages`
  throw new GrapevineError('RecordTooLarge', sentence, { bytes, limitBytes })
}

function jsonOf({ codec, value, children, ...rest }: AddressedMessage): Input<'POST /v1/schedule/add'>['message'] {
  return {
    ...rest,
    children: children?.map(jsonOf),
    value: Buffer.from(codecOf(codec).encode(value)).toString('base64'),
  }
}
