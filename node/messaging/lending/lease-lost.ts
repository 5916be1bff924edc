/** Builds the `LeaseLost` error, which is thrown when an application settles a delivery that has already ended. */

import { GrapevineError } from '../../base/errors.ts'
import type { PeerId } from '../../base/types.ts'
import type { DeliveryId } from './client/delivery.ts'
import { queueGroup } from './settings.ts'

const sentences = {
  settled: 'was already acknowledged or rejected: each delivery can be settled only once',
  expired:
    'was not acknowledged in time and will be redelivered: call `extend()` before the time runs out, or use a longer `leaseMs` (for a queue, `visibilityMs`)',
  unheard:
    'was acknowledged, but a majority did not confirm the acknowledgement within the lease: the record may be redelivered',
  taken: 'belongs to a partition that this member no longer holds: the new holder will redeliver the record',
} as const

export function leaseLost(
  group: string,
  { feed, index }: Pick<DeliveryId, 'feed' | 'index'>,
  reason: keyof typeof sentences,
  holder: PeerId | undefined,
): GrapevineError<'LeaseLost'> {
  const record = `${feed}/${index}`
  const owner = group === queueGroup ? 'the queue' : `group ${group}`
  const sentence = `record ${record} of ${owner} ${sentences[reason]}`
  return new GrapevineError('LeaseLost', sentence, { group, record, reason, holder })
}
