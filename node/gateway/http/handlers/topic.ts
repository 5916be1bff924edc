/** Handles the routes for topics, their groups and requests. */

import type { topicApi } from '../api/topic.ts'
import type { ApiBroker } from '../broker.ts'
import type { GroupOpening } from '../frame.ts'
import { deadLettersJsonOf } from '../record-json.ts'
import type { Handlers } from '../route.ts'
import { searchRecords } from '../search.ts'
import { base64Of, valueBytes } from '../value.ts'

export function topicHandlers(broker: ApiBroker): Handlers<typeof topicApi> {
  const groupOf = ({ topic, group, options }: GroupOpening) => broker.group(topic, group, options)
  return {
    'POST /v1/topic/settings': ({ body }) => broker.topic(body.topic).settings(),
    'POST /v1/topic/configure': ({ body }) => broker.topic(body.topic).configure(body.settings, body.codec),
    'POST /v1/topic/delete': ({ body }) => broker.topic(body.topic).delete(),
    'POST /v1/subscription/delete': async ({ body: { topic, name } }) => {
      await broker.requireUnowned({ kind: 'subscription', source: topic, name })
      await broker.topic(topic).deleteSubscription(name)
    },
    'GET /v1/records': ({ query }) => searchRecords(broker, query),
    'POST /v1/records': ({ body: { topic, value, encoding, ...options } }) =>
      broker.topic(topic).publish(valueBytes(value, encoding), options),
    'GET /v1/subscriptions': ({ query }) => broker.subscriptions(query.topic),
    'GET /v1/groups': ({ query }) => broker.peer.groups(query.topic),
    'POST /v1/group': async ({ body, request: { apiCaller } }) => {
      // Asking for the status creates the group, which takes more than the right to see it.
      const isNew = async () => !(await broker.peer.groups(body.topic)).some(({ name }) => name === body.group)
      if (!apiCaller.has('administrator') && (await isNew())) apiCaller.require('read', body.topic)
      return groupOf(body).status()
    },
    'POST /v1/group/seek': ({ body }) => groupOf(body).seek(body.to),
    'POST /v1/group/delete': ({ body }) => groupOf(body).delete(),
    'POST /v1/group/dead': async ({ body }) =>
      deadLettersJsonOf(await groupOf(body).deadLetters({ ...(body.max !== undefined && { max: body.max }) })),
    'POST /v1/group/redrive': async ({ body }) => ({
      count: await groupOf(body).redrive({ ids: body.ids, ...(body.max !== undefined && { max: body.max }) }),
    }),
    'POST /v1/request': async ({ body: { topic, value, timeoutMs, headers } }) => {
      const given = await broker.peer.request<Uint8Array>(topic, Buffer.from(value, 'base64'), {
        codec: 'bytes',
        timeoutMs,
        headers,
      })
      return { value: base64Of(given) }
    },
  }
}
