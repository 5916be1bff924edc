/** Lets a producer run its transactions over the local API. */
import { setTimeout as sleep } from 'node:timers/promises'
import type { ProducerParts } from '../messaging/transaction/calls.ts'
import type { RemoteOwner } from './owner.ts'

export function remoteProducerParts(owner: RemoteOwner): ProducerParts {
  return {
    calls: {
      start: (request) => owner.ask('POST /v1/producer/start', request),
      append: (request) =>
        owner.ask('POST /v1/producer/append', { ...request, block: request.block.toString('base64') }),
      verify: (request) => owner.ask('POST /v1/producer/verify', request),
      end: (request) => owner.ask('POST /v1/producer/end', request),
    },
    now: () => Date.now(),
    steadyNow: () => performance.now(),
    async pause(ms) {
      owner.assertConnected()
      await sleep(ms)
    },
  }
}
