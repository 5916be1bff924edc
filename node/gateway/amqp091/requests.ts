/** The handlers for all channel methods, by method name. */
import { basicRequests } from './basic-requests.ts'
import type { Channel } from './channel.ts'
import { AmqpError } from './errors.ts'
import { exchangeRequests } from './exchange-requests.ts'
import type { Fields, MethodName } from './methods.ts'
import { queueRequests } from './queue-requests.ts'
import { Transaction } from './transaction.ts'

/** An asynchronous handler returns a promise. The channel runs its next command when that promise resolves. */
export type Requests<Class extends string = string> = {
  [M in MethodName & `${Class}.${string}`]?: (channel: Channel, fields: Fields<M>) => Promise<void> | void
}

const modeRequests: Requests = {
  'access.request': (channel) => channel.send('access.request-ok', { ticket: 1 }),

  'channel.open'() {
    throw new AmqpError('CHANNEL_ERROR', "second 'channel.open' seen")
  },

  async 'channel.close'(channel) {
    // Wait until the published messages are stored, which can take long while other peers are down. In confirm mode,
    // skip the wait, because publisher confirms tell the client which messages are stored.
    if (!channel.isConfirming) await channel.publisher.stored()
    await channel.answerClose()
  },

  'channel.flow'(channel, { active }) {
    if (!active) throw new AmqpError('NOT_IMPLEMENTED', 'active=false')
    channel.send('channel.flow-ok', { active })
  },

  'confirm.select'(channel, { nowait }) {
    if (channel.transaction) throw new AmqpError('PRECONDITION_FAILED', 'cannot switch from tx to confirm mode')
    channel.confirm()
    if (!nowait) channel.send('confirm.select-ok')
  },

  'tx.select'(channel) {
    if (channel.isConfirming) throw new AmqpError('PRECONDITION_FAILED', 'cannot switch from confirm to tx mode')
    channel.transaction ??= new Transaction(channel)
    channel.send('tx.select-ok')
  },

  async 'tx.commit'(channel) {
    await transactionOf(channel).commit()
    channel.send('tx.commit-ok')
  },

  'tx.rollback'(channel) {
    transactionOf(channel).rollback()
    channel.send('tx.rollback-ok')
  },
}

export const requests: Requests = { ...queueRequests, ...exchangeRequests, ...basicRequests, ...modeRequests }

function transactionOf({ transaction }: Channel): Transaction {
  if (transaction === undefined) throw new AmqpError('PRECONDITION_FAILED', 'channel is not transactional')
  return transaction
}
