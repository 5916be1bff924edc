/** Defines the HTTP route that lists the named subscriptions of a topic. */
import { z } from 'zod'
import type { ApiBroker } from './broker.ts'
import { type Route, route } from './route.ts'

export function subscriptionsRoute(broker: ApiBroker): Route {
  return route({
    method: 'GET',
    path: '/v1/subscriptions',
    summary: 'Lists the named subscriptions of a topic, each with its approximate number of unacknowledged records.',
    answers: '{ name, lag }[]. `lag` is missing if this peer does not store the topic',
    query: z.strictObject({ topic: z.string() }),
    handle: ({ query }) => broker.subscriptions(query.topic),
  })
}
