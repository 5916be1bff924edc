/** The fields for the settings of a queue. The form that creates a queue and the form that changes it share them. */

import type { GroupSettings, QueueRulesChange, QueueSummary } from '../../base/types.ts'
import type { Rules } from '../../broker/queue-catalog.ts'
import { linkTo } from './address.ts'
import { post } from './api.ts'
import { Check, Choice, changesOf, NumberField, namedOptions, numberIn, SettingsForm, textIn } from './forms.tsx'
import type { Needs } from './may.ts'
import { useExchanges, useOtherQueues } from './state.ts'
import { isSameNamespace, nameText } from './stored-name.ts'
import { many } from './text.ts'

const second = 1_000

export const configuring = (queue: string): Needs => ['/v1/queue/configure', { queue, change: { paused: true } }]

/** Each number has a label, a unit, its lowest value, and the meaning of an empty field. */
const numbers = {
  expiresMs: { label: 'Message TTL in seconds', unit: second, min: 0, empty: 'none' },
  delayMs: { label: 'Default delay in seconds', unit: second, min: 0, empty: 'none' },
  backoffMs: { label: 'First back-off in seconds', unit: second, min: 0.001, empty: 'none' },
  backoffMaxMs: { label: 'Longest back-off in seconds', unit: second, min: 0.001, empty: '900' },
  maxLength: { label: 'Maximum length in messages', unit: 1, min: 1, empty: 'no limit' },
  maxBytes: { label: 'Maximum size in bytes', unit: 1, min: 1, empty: 'no limit' },
  unusedMs: { label: 'Queue TTL in seconds without use', unit: second, min: 0.001, empty: 'none' },
  maxInFlight: { label: 'Maximum messages in flight', unit: 1, min: 1, empty: 'no limit' },
  maxRate: { label: 'Maximum deliveries in a period', unit: 1, min: 1, empty: 'no limit' },
  ratePeriodMs: { label: 'That period in seconds', unit: second, min: 0.001, empty: '1' },
}

const flags = {
  dropDead: 'Discard dead letters',
  keepDropped: 'Treat expired and dropped messages as dead letters',
  keepInFlight: 'Keep a message in flight even if its peer fails',
  keepPlace: 'Return a requeued message to its original position',
  strictPriority: 'Always deliver higher priorities first',
  ignorePriority: 'Ignore priorities',
  singleActive: 'Single active consumer',
  autoDelete: 'Delete the queue when its last consumer leaves',
  paused: 'Paused: accept messages, but deliver none',
}

const numberNames = Object.keys(numbers) as (keyof typeof numbers)[]
const flagNames = Object.keys(flags) as (keyof typeof flags)[]

/** A setting that is off, or that has no value, is null or undefined. */
type Values = QueueRulesChange

export const newQueue: Values = { visibilityMs: 30_000, maxReceives: 5, overflow: 'drop-head' }

export function DeliveryFields({ visibilityMs, maxReceives }: Values) {
  return (
    <>
      <NumberField
        label="Visibility timeout in seconds"
        name="visibilityMs"
        value={visibilityMs ?? undefined}
        unit={second}
        min={0.1}
      />
      <NumberField
        label="Delivery limit (0 for no limit)"
        name="maxReceives"
        value={maxReceives ?? undefined}
        max={1_000}
      />
    </>
  )
}

/** Without `queue`, the fields are for a new queue, whose namespace is not chosen yet. */
export function OtherFields({ values, queue }: { values: Values; queue?: string }) {
  return (
    <>
      {numberNames.map((name) => (
        <NumberField key={name} name={name} value={values[name] ?? undefined} {...numbers[name]} />
      ))}
      <label>
        When the queue is full
        <select name="overflow">
          <option value="drop-head">drop the oldest message</option>
          <option value="reject-publish" selected={values.overflow === 'reject-publish'}>
            reject new messages
          </option>
        </select>
      </label>
      {queue !== undefined && <DeadLetterFields values={values} queue={queue} />}
      {flagNames.map((name) => (
        <Check key={name} name={name} isOn={values[name] === true}>
          {flags[name]}
        </Check>
      ))}
    </>
  )
}

function DeadLetterFields({ values, queue }: { values: Values; queue: string }) {
  const { deadLetter, deadLetterExchange, deadLetterRoute } = values
  const queues = useOtherQueues(queue)
  const exchanges = (useExchanges() ?? []).flatMap(({ name }) => (isSameNamespace(name, queue) ? name : []))
  return (
    <>
      <Choice
        label="Dead-letter queue"
        name="deadLetter"
        options={namedOptions([...queues, deadLetter])}
        value={deadLetter ?? undefined}
        empty={deadLetterExchange ? 'replaced by the exchange' : 'the default'}
      />
      <Choice
        label="Dead-letter exchange"
        name="deadLetterExchange"
        options={namedOptions([...exchanges, deadLetterExchange])}
        value={deadLetterExchange ?? undefined}
        empty="none"
      />
      <label>
        Dead-letter routing key{' '}
        <input name="deadLetterRoute" placeholder="that of the message" defaultValue={deadLetterRoute ?? ''} />
      </label>
    </>
  )
}

/**
 * Returns only the settings that the user has changed. An unchanged value may be a default or come from a policy, and
 * saving it would turn it into the queue's own setting.
 */
export function changeIn(form: FormData, shown: Values): QueueRulesChange {
  const wanted: Record<string, unknown> = {
    visibilityMs: numberIn(form, 'visibilityMs', second),
    maxReceives: numberIn(form, 'maxReceives'),
  }
  for (const name of numberNames) wanted[name] = numberIn(form, name, numbers[name].unit)
  for (const name of ['overflow', 'deadLetter', 'deadLetterExchange', 'deadLetterRoute'])
    wanted[name] = textIn(form, name) || null
  for (const name of flagNames) wanted[name] = form.has(name) || null
  const before = Object.keys(wanted).map((name) => [name, shown[name as keyof Values] ?? null])
  return changesOf(Object.fromEntries(before), wanted)
}

function valuesOf(settings: GroupSettings, rules: Rules): Values {
  const routed = typeof rules.deadLetter === 'object' ? rules.deadLetter : undefined
  const all = Object.assign({}, rules, settings)
  return {
    ...Object.fromEntries(numberNames.map((name) => [name, all[name]])),
    ...Object.fromEntries(flagNames.map((name) => [name, all[name] || null])),
    visibilityMs: settings.visibilityMs,
    maxReceives: settings.maxReceives,
    maxLength: settings.maxLength || null,
    maxBytes: settings.maxBytes || null,
    overflow: settings.overflow ?? 'drop-head',
    deadLetter: routed === undefined ? settings.deadLetter : null,
    deadLetterExchange: routed?.exchange,
    deadLetterRoute: routed?.route || null,
  }
}

export function QueueSettings({ queue: { name, settings, ready }, rules }: { queue: QueueSummary; rules: Rules }) {
  const values = valuesOf(settings, rules)
  const save = async (form: FormData) => {
    await post('/v1/queue/configure', { queue: name, options: {}, change: changeIn(form, values) })
    return `The settings of ${nameText(name)} were changed.`
  }
  const lossOf = (form: FormData) => {
    const change = changeIn(form, values)
    const { maxLength, maxBytes, overflow } = { ...values, ...change }
    if (change.unusedMs || change.autoDelete) return 'The queue and its messages will be deleted when it is not used.'
    if (overflow !== 'drop-head' || !(change.maxLength || change.maxBytes || change.overflow)) return undefined
    if (maxLength && ready !== undefined && ready > maxLength)
      return `The oldest ${many(ready - maxLength, 'message')} will be dropped.`
    const isUnknown = ready === undefined ? maxLength || maxBytes : ready > 0 && maxBytes
    return isUnknown ? 'The oldest messages beyond the limit will be dropped.' : undefined
  }
  return (
    <SettingsForm needs={configuring(name)} act={save} lossOf={lossOf}>
      <DeliveryFields {...values} />
      <OtherFields values={values} queue={name} />
      <p class="soft wide">
        The replication factor is a setting of the{' '}
        <a href={linkTo('topics', name, 'settings')}>topic that stores this queue</a>.
      </p>
    </SettingsForm>
  )
}
