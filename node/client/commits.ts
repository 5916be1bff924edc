/** Implements `peer.commit` and `peer.schedules` over the local API. */
import { GrapevineError, isError } from '../errors.ts'
import { checkMessage, checkWork } from '../message/addressed.ts'
import { codecOf } from '../topic/codec.ts'
import type { AddressedMessage, CommitWork, Schedules } from '../types.ts'
import { checkObject } from '../validate.ts'
import type { RemoteOwner } from './owner.ts'

export async function remoteCommit(owner: RemoteOwner, work: CommitWork): Promise<void> {
  owner.assertConnected()
  const { send, ack } = checkWork(work)
  try {
    await owner.track(owner.link.ask('/v1/commit', { send: send.map(jsonOf), ack }))
  } catch (error) {
    if (!isError(error, 'ApiFailed') || error.data.status !== 0) throw error
    const sentence = 'the peer did not answer the commit: either all or none of the transaction takes effect'
    throw new GrapevineError('CommitUnknown', sentence, { id: '' }, error)
  }
}

export function remoteSchedules(owner: RemoteOwner): Schedules {
  return {
    async add(message, schedule) {
      owner.assertOpen()
      checkObject('schedule', schedule)
      const body = { message: jsonOf(checkMessage(message)), schedule }
      return (await owner.track(owner.link.ask<{ id: string }>('/v1/schedule/add', body))).id
    },
    async list() {
      owner.assertConnected()
      return owner.link.ask('/v1/schedules')
    },
    async cancel(id) {
      owner.assertConnected()
      return (await owner.link.ask<{ isCancelled: boolean }>('/v1/schedule/cancel', { id })).isCancelled
    },
  }
}

function jsonOf({ codec, value, ...rest }: AddressedMessage): object {
  return { ...rest, value: Buffer.from(codecOf(codec).encode(value)).toString('base64') }
}
