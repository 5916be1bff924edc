import type { ExchangeType } from '../types/exchange.ts'

/** AMQP predeclares these exchanges in every namespace. A peer creates each on its first use. */
export const predeclared: ReadonlyMap<string, ExchangeType> = new Map([
  ['amq.direct', 'direct'],
  ['amq.fanout', 'fanout'],
  ['amq.topic', 'topic'],
  ['amq.headers', 'headers'],
  ['amq.match', 'headers'],
])
