/** The routes that read and change the settings of topics, and that delete topics and named subscriptions. */
import { z } from 'zod'
import type { TopicChange } from '../../base/types.ts'
import type { ApiBroker } from './broker.ts'
import { type Route, route } from './route.ts'

const topicRef = z.strictObject({ topic: z.string() })
/** The schema accepts any object as `settings`, because `Topic.configure` validates the fields. */
const configureBody = topicRef.extend({
  settings: z.record(z.string(), z.unknown()).transform((given) => given as TopicChange),
  codec: z.enum(['json', 'text', 'bytes']).default('json'),
})

export function topicRoutes(broker: ApiBroker): Route[] {
  return [
    route({
      method: 'POST',
      path: '/v1/topic/settings',
      summary: 'Returns the settings of a topic, which all peers share.',
      answers: 'TopicSettings',
      body: topicRef,
      handle: ({ body }) => broker.topic(body.topic).settings(),
    }),
    route({
      method: 'POST',
      path: '/v1/topic/configure',
      summary: 'Changes the settings of a topic, and creates the topic if necessary. Omitted settings stay unchanged.',
      answers: 'TopicSettings',
      body: configureBody,
      handle: ({ body }) => broker.topic(body.topic).configure(body.settings, body.codec),
    }),
    route({
      method: 'POST',
      path: '/v1/topic/delete',
      summary: 'Deletes a topic or queue on all peers, with its records and groups.',
      answers: '{}',
      body: topicRef,
      async handle({ body }) {
        await broker.topic(body.topic).delete()
        return {}
      },
    }),
    route({
      method: 'POST',
      path: '/v1/subscription/delete',
      summary: 'Deletes a named subscription on all peers.',
      answers: '{}',
      body: topicRef.extend({ name: z.string() }),
      async handle({ body }) {
        await broker.topic(body.topic).deleteSubscription(body.name)
        return {}
      },
    }),
  ]
}
