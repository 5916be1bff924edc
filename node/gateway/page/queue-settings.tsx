/** The form that changes the settings and the rules of a queue. */
import type { GroupSettings, QueueSummary } from '../../base/types.ts'
import type { Rules } from '../../broker/queue-catalog.ts'
import { linkTo } from './address.ts'
import { post } from './api.ts'
import { Check, changesOf, NumberField, numberIn, SettingsForm, textIn } from './forms.tsx'
import { refOf } from './queue-records.tsx'

const second = 1_000

export function DeliveryFields({ visibilityMs, maxReceives }: Pick<GroupSettings, 'visibilityMs' | 'maxReceives'>) {
  return (
    <>
      <NumberField
        label="Visibility timeout in seconds"
        name="visibility"
        value={visibilityMs}
        unit={second}
        min={0.1}
      />
      <NumberField label="Delivery limit (0 for no limit)" name="receives" value={maxReceives} max={1_000} />
    </>
  )
}

export function deliveryIn(form: FormData) {
  return { visibilityMs: numberIn(form, 'visibility', second), maxReceives: numberIn(form, 'receives') }
}

export function QueueSettings({ queue, rules }: { queue: QueueSummary; rules: Rules }) {
  const { settings } = queue
  const routed = typeof rules.deadLetter === 'object' ? rules.deadLetter : undefined
  const save = async (form: FormData) => {
    await saveSettings(queue, form)
    await saveRules(queue, rules, form)
    return `The settings of ${queue.name} were changed.`
  }
  return (
    <SettingsForm act={save}>
      <DeliveryFields {...settings} />
      <NumberField label="Message TTL in seconds" name="expires" value={rules.expiresMs} unit={second} empty="none" />
      <NumberField label="Default delay in seconds" name="delay" value={rules.delayMs} unit={second} empty="none" />
      <NumberField
        label="Maximum length in messages"
        name="length"
        value={settings.maxLength || undefined}
        min={1}
        empty="no limit"
      />
      <NumberField
        label="Maximum size in bytes"
        name="size"
        value={settings.maxBytes || undefined}
        min={1}
        empty="no limit"
      />
      <label>
        When the queue is full
        <select name="overflow">
          <option value="drop-head">drop the oldest message</option>
          <option value="reject-publish" selected={settings.overflow === 'reject-publish'}>
            reject new messages
          </option>
        </select>
      </label>
      <label>
        Dead-letter queue
        <input
          name="dead"
          required
          disabled={routed !== undefined}
          placeholder="replaced by the exchange"
          defaultValue={routed === undefined ? settings.deadLetter : ''}
        />
      </label>
      <label>
        Dead-letter exchange <input name="exchange" placeholder="none" defaultValue={routed?.exchange} />
      </label>
      <label>
        Dead-letter routing key <input name="route" placeholder="that of the message" defaultValue={routed?.route} />
      </label>
      <Check name="single" isOn={rules.singleActive}>
        Single active consumer
      </Check>
      <p class="soft wide">
        Retention and the replication factor are settings of the{' '}
        <a href={linkTo('topics', queue.name, 'settings')}>topic that stores this queue</a>.
      </p>
    </SettingsForm>
  )
}

/**
 * Saves only the settings that the user has changed. An unchanged value may come from a policy, and saving it would
 * turn it into the queue's own setting.
 */
async function saveSettings(queue: QueueSummary, form: FormData): Promise<void> {
  const current = { maxLength: 0, maxBytes: 0, overflow: 'drop-head', ...queue.settings }
  const changes = changesOf(current, {
    ...deliveryIn(form),
    maxLength: numberIn(form, 'length') ?? 0,
    maxBytes: numberIn(form, 'size') ?? 0,
    overflow: textIn(form, 'overflow'),
    deadLetter: textIn(form, 'dead') || current.deadLetter,
  })
  const before = Object.entries(current).filter(([name]) => name in changes)
  if (before.length === 0) return
  const { options, ...ref } = refOf(queue)
  // A request to `/v1/queue/stats` also applies the settings in `options`. However, the peer ignores those settings if
  // they equal the last settings that it was sent, even if another peer has changed the queue since then. So send two
  // requests: first the queue's current values, and then the new values.
  for (const values of [Object.fromEntries(before), changes])
    await post('/v1/queue/stats', { ...ref, options: { ...options, ...values } })
}

async function saveRules(queue: QueueSummary, rules: Rules, form: FormData): Promise<void> {
  const routed = typeof rules.deadLetter === 'object' ? rules.deadLetter : undefined
  const current = {
    expiresMs: rules.expiresMs ?? null,
    delayMs: rules.delayMs ?? null,
    deadLetterExchange: routed?.exchange ?? null,
    deadLetterRoute: routed?.route || null,
    singleActive: rules.singleActive || null,
  }
  const change = changesOf(current, {
    expiresMs: numberIn(form, 'expires', second),
    delayMs: numberIn(form, 'delay', second),
    deadLetterExchange: textIn(form, 'exchange') || null,
    deadLetterRoute: textIn(form, 'route') || null,
    singleActive: form.has('single') || null,
  })
  if (Object.keys(change).length > 0) await post('/v1/queue/configure', { ...refOf(queue), change })
}
