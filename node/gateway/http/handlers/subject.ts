/** Handles the routes for subjects. */

import { defaultNamespace } from '../../../base/wire/namespace.ts'
import type { subjectApi } from '../api/subject.ts'
import type { ApiBroker } from '../broker.ts'
import { failureOf } from '../failures.ts'
import type { Handlers } from '../route.ts'
import { jsonOf, subjectsOf } from '../subject.ts'
import { valueBytes } from '../value.ts'

export function subjectHandlers(broker: ApiBroker): Handlers<typeof subjectApi> {
  return {
    'POST /v1/subject/publish': ({ body: { namespace, subject, value, encoding, ...options } }) =>
      subjectsOf(broker, namespace).publish(subject, valueBytes(value, encoding), options),
    'POST /v1/subject/publish-many': async ({ body: { namespace, send } }) => {
      const subjects = subjectsOf(broker, namespace)
      const outcomes = await Promise.allSettled(
        send.map(({ subject, value, encoding, ...options }) =>
          subjects.publish(subject, valueBytes(value, encoding), options),
        ),
      )
      return {
        failed: outcomes.flatMap((each, at) => ('reason' in each ? { at, failure: failureOf(each.reason) } : [])),
      }
    },
    'POST /v1/subject/retained': async ({ body: { namespace, filter, max } }) =>
      (await subjectsOf(broker, namespace).retained(filter, { max })).map(jsonOf),
    'GET /v1/subject/subscribers': ({ query }) => subjectsOf(broker, query.namespace).subscribers(),
    'POST /v1/subject/delete-subscriber': async ({ body: { namespace = defaultNamespace, name } }) => {
      await broker.requireUnowned({ kind: 'session', namespace, name })
      return { deleted: await subjectsOf(broker, namespace).deleteSubscriber(name) }
    },
    'GET /v1/subject/bindings': ({ query }) => subjectsOf(broker, query.namespace).bindings(),
    'POST /v1/subject/bind': ({ body: { namespace, queue, filter, where } }) =>
      subjectsOf(broker, namespace).bind(queue, filter, { where }),
    'POST /v1/subject/unbind': ({ body: { namespace, queue, filter, where } }) =>
      subjectsOf(broker, namespace).unbind(queue, filter, { where }),
    'GET /v1/subject/log-bindings': ({ query }) => subjectsOf(broker, query.namespace).logBindings(),
    'POST /v1/subject/bind-log': ({ body: { namespace, log, filter, where } }) =>
      subjectsOf(broker, namespace).bindLog(log, filter, { where }),
    'POST /v1/subject/unbind-log': ({ body: { namespace, log, filter, where } }) =>
      subjectsOf(broker, namespace).unbindLog(log, filter, { where }),
  }
}
