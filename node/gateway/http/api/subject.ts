/** Defines the routes for subjects. */

import { z } from 'zod'
import { limits } from '../../../base/limits.ts'
import type { SubjectBinding, SubjectLogBinding, SubjectSubscriber, SubjectValue } from '../../../base/types.ts'
import { defaultNamespace, storedNameOf } from '../../../base/wire/namespace.ts'
import type { Failure } from '../failures.ts'
import { publishedValue } from '../value.ts'
import { answer, type Definitions } from './definition.ts'
import { all, onNamed, type Rule, readsSubjects, seesNamespace, writesSubject } from './need.ts'

const inNamespace = z.strictObject({ namespace: z.string().optional() })
const bindBody = inNamespace.extend({ queue: z.string(), filter: z.string(), where: z.string().optional() })
const bindLogBody = bindBody.omit({ queue: true }).extend({ log: z.string() })
const bindsLog = all(readsSubjects, onNamed('write', 'log'), onNamed('configure', 'log'))
const message = z.strictObject({
  subject: z.string(),
  value: z.string(),
  encoding: z.enum(['text', 'base64']).default('text'),
  headers: z.record(z.string(), z.string()).optional(),
  retain: z.boolean().optional(),
  expiresMs: z.number().optional(),
})
const spends: Rule = ({ namespace }, permit) => permit.spend(namespace ?? defaultNamespace)
const writesEachSubject: Rule = ({ namespace, send }, permit) => {
  for (const each of [send].flat()) writesSubject({ namespace, subject: Object(each).subject }, permit)
}

export const subjectApi = {
  'POST /v1/subject/publish': {
    summary: 'Publishes a message to a subject. The value is text or base64.',
    needs: all(writesSubject, spends),
    publishes: true,
    body: publishedValue(inNamespace.extend(message.shape)),
  },
  'POST /v1/subject/publish-many': {
    summary: 'Publishes messages to subjects, in order. Each message succeeds or fails by itself.',
    needs: all(writesEachSubject, spends),
    publishes: true,
    body: inNamespace.extend({ send: z.array(publishedValue(message)).min(1).max(limits.apiSubjectMessagesMax) }),
    answers: answer<{ failed: { at: number; failure: Failure }[] }>(
      '{ failed }, each with its index in `send` and the failure',
    ),
  },
  'POST /v1/subject/retained': {
    summary: 'Returns the retained values that match a filter. The values are base64.',
    needs: readsSubjects,
    isRoutine: true,
    delivers: true,
    body: inNamespace.extend({ filter: z.string(), max: z.number().optional() }),
    answers: answer<SubjectValue<string>[]>('SubjectValue[]'),
  },
  'GET /v1/subject/subscribers': {
    summary: 'Lists the durable subscribers of subjects, including the sessions of MQTT clients.',
    needs: seesNamespace,
    query: inNamespace,
    answers: answer<SubjectSubscriber[]>('SubjectSubscriber[]'),
  },
  'POST /v1/subject/delete-subscriber': {
    summary: 'Deletes a durable subscriber of subjects on all peers.',
    needs: all(readsSubjects, onNamed('configure', 'name')),
    body: inNamespace.extend({ name: z.string() }),
    answers: answer<{ deleted: boolean }>('{ deleted }'),
  },
  'GET /v1/subject/bindings': {
    summary: 'Lists the bindings of queues to subjects.',
    needs: seesNamespace,
    query: inNamespace,
    answers: answer<SubjectBinding[]>('SubjectBinding[]'),
  },
  'POST /v1/subject/bind': {
    summary: 'Leads the messages that match a filter into a queue.',
    needs: all(readsSubjects, onNamed('write', 'queue'), ({ namespace = defaultNamespace, queue }, permit) =>
      permit.requireQueue(storedNameOf(String(namespace), String(queue))),
    ),
    body: bindBody,
  },
  'POST /v1/subject/unbind': {
    summary: 'Removes the binding of a queue to a filter, if there is one.',
    needs: all(readsSubjects, onNamed('write', 'queue')),
    body: bindBody,
  },
  'GET /v1/subject/log-bindings': {
    summary: 'Lists the bindings of logs to subjects.',
    needs: seesNamespace,
    query: inNamespace,
    answers: answer<SubjectLogBinding[]>('SubjectLogBinding[]'),
  },
  'POST /v1/subject/bind-log': {
    summary: 'Appends the messages that match a filter to a log from now on.',
    needs: bindsLog,
    body: bindLogBody,
  },
  'POST /v1/subject/unbind-log': {
    summary: 'Removes the binding of a log to a filter, if there is one.',
    needs: bindsLog,
    body: bindLogBody,
  },
} satisfies Definitions
