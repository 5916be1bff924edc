/** The definitions of the schedules that have a name. */
import { z } from 'zod'
import { checkSchedule, messageShape, scheduleShape } from '../../base/message/addressed.ts'
import { ownPrefix, sendHeaders } from '../../base/message/headers.ts'
import type { AddressedMessage, Schedule } from '../../base/types.ts'
import { invalidOption } from '../../base/validate.ts'
import { jsonOf } from '../../base/wire/json.ts'
import { defaultNamespace } from '../../base/wire/namespace.ts'
import { firstOccurrence, type Scheduled } from '../scheduled.ts'
import { type DefinitionParts, inNamespace, type Kind, kindOf, requireDefined, storedOf, text } from './kind.ts'

/** With the codec `bytes`, the value is in base64. */
const schedule = z.strictObject({
  ...inNamespace,
  ...scheduleShape.shape,
  ...messageShape.omit({ dedupId: true, jobId: true, children: true, onChildFailure: true }).shape,
  name: text,
  value: z.json(),
  headers: z.record(z.string(), z.string()).optional(),
})
type Defined = z.infer<typeof schedule>

export function scheduleKinds({ scheduling, clock }: DefinitionParts): Record<string, Kind> {
  const list = async (): Promise<Defined[]> => {
    const named: Defined[] = []
    for await (const each of scheduling().scheduler.list()) if (each.naming !== undefined) named.push(definedOf(each))
    return named
  }
  return {
    schedules: kindOf(schedule, {
      id: ['namespace', 'queue', 'exchange', 'route', 'subject', 'name'],
      defaults: { codec: 'json', missed: 'once' },
      list,
      // The same bytes can be written with several codecs.
      find: async (given, listed) =>
        listed && bodyOf(listed).equals(bodyOf(given))
          ? { ...listed, codec: given.codec, value: given.value }
          : listed && { ...listed, codec: 'json' as const },
      check(wanted, _, lookup) {
        const { namespace, queue, exchange, subject } = wanted
        const [message, times] = splitOf(wanted)
        checkSchedule(message, times)
        firstOccurrence(times, clock.now())
        if (queue !== undefined) requireDefined(lookup, 'queues', { namespace, name: queue }, 'queue')
        if (exchange !== undefined && !exchange.startsWith('amq.'))
          requireDefined(lookup, 'exchanges', { namespace, name: exchange }, 'exchange')
        if (subject !== undefined && namespace !== defaultNamespace)
          throw invalidOption('subject', 'can be scheduled only in the default namespace')
      },
      put: (wanted) => scheduling().application.schedules.add(...splitOf(wanted)),
    }),
  }
}

function splitOf(defined: Defined): [AddressedMessage, Schedule] {
  const { namespace, name, delayMs, periodMs, repeat, cron, timeZone, missed, ...message } = defined
  const queue = message.queue && storedOf(namespace, message.queue, 'queue')
  const exchange = message.exchange && storedOf(namespace, message.exchange, 'exchange')
  const value = bodyOf(defined)
  return [
    { ...message, queue, exchange, value, codec: 'bytes' },
    { name, delayMs, periodMs, repeat, cron, timeZone, missed },
  ]
}

function bodyOf({ codec = 'json', value }: Defined): Buffer {
  if (codec === 'json') return Buffer.from(JSON.stringify(value))
  if (typeof value !== 'string') throw invalidOption('value', `must be a text, because the codec is ${codec}`)
  return Buffer.from(value, codec === 'bytes' ? 'base64' : 'utf8')
}

function definedOf({ namespace, envelope, schedule, body }: Scheduled & { body: Uint8Array }): Defined {
  const { exchange, subject, routes, key: groupId, expiresMs } = envelope
  const {
    [sendHeaders.priority]: priority,
    [sendHeaders.group]: stickyGroup,
    [sendHeaders.tenant]: tenant,
  } = envelope.headers
  const headers = Object.entries(envelope.headers).filter(([name]) => !name.startsWith(ownPrefix))
  const [route] = routes
  const to = subject ? { subject: subject.name } : exchange ? { exchange, route: route || undefined } : { queue: route }
  return {
    namespace,
    ...schedule,
    name: schedule.name as string,
    repeat: schedule.repeat || undefined,
    ...to,
    ...encodedOf(Buffer.from(body)),
    ...(headers.length > 0 && { headers: Object.fromEntries(headers) }),
    priority: priority === undefined ? envelope.rank || undefined : Number(priority),
    ...{ groupId, stickyGroup, tenant, expiresMs },
  }
}

/** Chooses the most readable codec that gives the same bytes again. */
function encodedOf(body: Buffer): Pick<Defined, 'codec' | 'value'> {
  const asText = body.toString()
  const value = jsonOf(asText, z.json())
  if (!Buffer.from(asText).equals(body)) return { codec: 'bytes', value: body.toString('base64') }
  return value !== undefined && JSON.stringify(value) === asText ? { value } : { codec: 'text', value: asText }
}
