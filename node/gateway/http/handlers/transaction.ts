/** Handles the routes for transactions, commits and schedules. */

import { limits } from '../../../base/limits.ts'
import type { AddressedMessage } from '../../../base/types.ts'
import { blockHeaderOf, checkBlock } from '../../../base/wire/block.ts'
import { reasonOf } from '../../../base/wire/reason.ts'
import { messageJson, type transactionApi } from '../api/transaction.ts'
import type { ApiBroker } from '../broker.ts'
import { badRequest } from '../failures.ts'
import { checkShape } from '../frame.ts'
import type { Body, Handlers } from '../route.ts'

export function transactionHandlers(broker: ApiBroker): Handlers<typeof transactionApi> {
  const { peer } = broker
  return {
    'GET /v1/transactions': () => peer.transactions(),
    'POST /v1/transactions/abort': ({ body }) => peer.abortTransaction(body.id),
    'POST /v1/producer/log': ({ body }) => broker.log(body.log).transactionTarget.shape(),
    'POST /v1/producer/start': ({ body }) => broker.producerCalls().start(body),
    'POST /v1/producer/append': ({ body }) => broker.producerCalls().append({ ...body, block: blockOf(body) }),
    'POST /v1/producer/verify': ({ body }) => broker.producerCalls().verify(body),
    'POST /v1/producer/end': ({ body }) => broker.producerCalls().end(body),
    'POST /v1/commit': async ({ body, recheck }) => {
      if (body.send.length > 0) await broker.admitRequest()?.then(recheck)
      return peer.commit({ send: body.send.map((each) => messageOf(each)), ack: body.ack })
    },
    'GET /v1/schedules': () => peer.schedules.list(),
    'POST /v1/schedule/add': async ({ body, request: { apiCaller } }) => {
      const user = apiCaller.has('administrator') ? undefined : apiCaller.account?.name
      return { id: await broker.addSchedule(messageOf(body.message), body.schedule, user) }
    },
    'POST /v1/schedule/cancel': async ({ body, request: { apiCaller } }) => {
      const user = apiCaller.has('administrator') ? undefined : apiCaller.account?.name
      if (apiCaller.level === 'read-only') apiCaller.check('administrator')
      return { isCancelled: await broker.cancelSchedule(body.id, user) }
    },
  }
}

/** A block of another producer would open a transaction that no marker ever ends. */
function blockOf({ block: text, producer, epoch }: Body<'POST /v1/producer/append'>): Buffer {
  const block = Buffer.from(text, 'base64')
  try {
    checkBlock(block)
  } catch (error) {
    throw badRequest(reasonOf(error))
  }
  const header = blockHeaderOf(block)
  if (!header.isTransactional || header.producer !== producer || header.epoch !== epoch)
    throw badRequest('the batch does not belong to the transaction')
  return block
}

function messageOf(json: Body<'POST /v1/schedule/add'>['message'], depth = 1): AddressedMessage {
  if (depth > limits.flowDepthMax) throw badRequest(`a flow may have ${limits.flowDepthMax} levels`)
  const children = json.children?.map((child) => messageOf(checkShape(child, messageJson), depth + 1))
  return { ...json, children, value: Buffer.from(json.value, 'base64'), codec: 'bytes' }
}
