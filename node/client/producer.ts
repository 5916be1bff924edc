/** Lets a producer run its transactions over the local API. */
import { setTimeout as sleep } from 'node:timers/promises'
import type { ProducerParts } from '../messaging/log/transaction/calls.ts'
import type { RemoteOwner } from './owner.ts'

export function remoteProducerParts(owner: RemoteOwner): ProducerParts {
  const ask = async <R>(step: string, body: object): Promise<R> => {
    owner.assertConnected()
    return owner.link.ask<R>(`/v1/producer/${step}`, body)
  }
  return {
    calls: {
      start: (request) => ask('start', request),
      append: (request) => ask('append', { ...request, block: request.block.toString('base64') }),
      verify: (request) => ask('verify', request),
      end: (request) => ask('end', request),
    },
    now: () => Date.now(),
    steadyNow: () => performance.now(),
    async pause(ms) {
      owner.assertConnected()
      await sleep(ms)
    },
  }
}
