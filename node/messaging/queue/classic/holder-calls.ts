/** Asks the holder of a record's slot about a receipt, because only the holder's view of the record is current. */
import { z } from 'zod'
import { within } from '../../../base/async.ts'
import { limits } from '../../../base/limits.ts'
import type { PeerId, TopicName } from '../../../base/types.ts'
import type { Subject } from '../../../cluster/members/calls.ts'
import { parseReceipt, receiptOf } from '../../group/delivery/delivered-record.ts'
import type { DeliveryId } from '../../group/delivery/delivery.ts'
import type { Latest } from '../../group/delivery/receipts.ts'
import type { RuleKeepingOptions } from '../rule-keeping.ts'

type Options = Pick<RuleKeepingOptions, 'me' | 'calls' | 'members' | 'queues' | 'steady'>

const request = z.object({ queue: z.string(), receipt: z.string() })
/** Null means that the record is acknowledged. */
const answer = z.object({ attempt: z.number(), isOver: z.boolean() }).nullable()
const receiptCalls: Subject<z.infer<typeof request>, z.infer<typeof answer> | undefined> = {
  name: 'queue-receipt',
  request,
  answer,
}

export class HolderCalls {
  readonly #options: Options

  constructor(options: Options) {
    this.#options = options
    options.calls.serve(receiptCalls, async ({ queue, receipt }) => {
      const [member, delivery] = [options.queues.memberOf(queue as TopicName), parseReceipt(receipt)]
      if (member === undefined || delivery === undefined) return undefined
      const found = await member.receipts.latestOf(delivery)
      return found === undefined ? null : { attempt: found.latest.attempt, isOver: found.isOver }
    })
  }

  /** Corrects this peer's view of a delivery. The view stands if the holder is cut off, as a classic queue goes on. */
  async confirm(queue: TopicName, delivery: DeliveryId, seen: Latest): Promise<Latest | undefined> {
    const { me, calls, members, steady } = this.#options
    const holder: PeerId = seen.holder ?? me
    if (holder === me || members.isUnreachable(holder)) return seen
    const asked = { queue, receipt: receiptOf(delivery) }
    const said = await within(steady, limits.queueHolderMs, (signal) => calls.call(holder, receiptCalls, asked, signal))
    if (said === undefined) return seen
    return said === null ? undefined : { latest: { ...delivery, attempt: said.attempt }, isOver: said.isOver, holder }
  }
}
