/** Changes the settings of topics and logs, and deletes topics, queues and logs. */
import type { TopicChange, TopicSettings } from '../../base/types.ts'
import { goTo } from './address.ts'
import { post } from './api.ts'
import { Ask, NumberField, numberIn, SettingsForm } from './forms.tsx'
import { Failure, Loading } from './parts.tsx'
import { useInventory, useLinks, useLoaded, useSchedules } from './state.ts'
import { nameText, splitName } from './stored-name.ts'
import { allOf, bytes, exactDuration, many } from './text.ts'

const day = 86_400_000
const MiB = 1_048_576
const paths = {
  topic: { read: '/v1/topic/settings', change: '/v1/topic/configure' },
  log: { read: '/v1/log/settings', change: '/v1/log/configure' },
}

export function Settings({ kind, name }: { kind: 'topic' | 'log'; name: string }) {
  const ref = { [kind]: name }
  const { value: settings, failure } = useLoaded(name, () => post<TopicSettings>(paths[kind].read, ref))
  const save = async (form: FormData) => {
    const { retention, keep } = topicChangeIn(form)
    await post(paths[kind].change, { ...ref, settings: kind === 'log' ? { retention } : { retention, keep } })
    return `The settings of ${nameText(name)} were changed on all peers.`
  }
  if (settings === undefined) return failure === '' ? <Loading /> : <Failure text={failure} />
  const lossOf = (form: FormData) => lossBy(settings.retention, topicChangeIn(form).retention ?? {})
  return (
    <SettingsForm needs={[paths[kind].change, ref]} act={save} lossOf={lossOf}>
      {kind === 'log' ? <RetentionFields {...settings.retention} /> : <TopicFields settings={settings} />}
      {settings.compact && <p class="soft wide">Compaction is on: the newest record of each key is retained.</p>}
    </SettingsForm>
  )
}

function lossBy(before: TopicSettings['retention'], after: NonNullable<TopicChange['retention']>): string | undefined {
  const texts = {
    maxAgeMs: (ms: number) => `are older than ${exactDuration(ms)}`,
    maxBytes: (size: number) => `are not among the newest ${bytes(size)}`,
    maxRecords: (records: number) => `are not among the newest ${many(records, 'record')}`,
  }
  const removed = (Object.keys(texts) as (keyof typeof texts)[]).flatMap((name) => {
    const limit = after[name] ?? Number.POSITIVE_INFINITY
    return limit < (before[name] ?? Number.POSITIVE_INFINITY) ? texts[name](limit) : []
  })
  return removed.length === 0
    ? undefined
    : `Records will be removed if they ${removed.join(', or ')}, even unread ones.`
}

export function TopicFields({ settings }: { settings?: TopicSettings }) {
  return (
    <>
      <RetentionFields {...settings?.retention} />
      <NumberField
        label="Replication factor"
        name="keep"
        value={settings?.keep}
        min={1}
        max={16}
        empty="each peer's own"
      />
    </>
  )
}

function RetentionFields({ maxAgeMs, maxBytes, maxRecords }: TopicSettings['retention']) {
  return (
    <>
      <NumberField label="Retention in days" name="days" value={maxAgeMs} unit={day} empty="no limit" />
      <NumberField label="Retention in MiB" name="size" value={maxBytes} unit={MiB} min={2} empty="no limit" />
      <NumberField label="Retention in records" name="records" value={maxRecords} min={1} empty="no limit" />
    </>
  )
}

export function topicChangeIn(form: FormData): TopicChange {
  return {
    retention: {
      maxAgeMs: numberIn(form, 'days', day),
      maxBytes: numberIn(form, 'size', MiB),
      maxRecords: numberIn(form, 'records'),
    },
    keep: numberIn(form, 'keep'),
  }
}

interface DeleteProps {
  name: string
  kind: 'topic' | 'queue' | 'log'
  /** The number of records that will be deleted. Undefined if this peer does not know the number. */
  records: number | undefined
}

const alsoDeleted = {
  topic: 'Its groups and subscriptions are deleted too.',
  queue: 'Its bindings are deleted too. Its dead letters remain.',
  log: 'Its groups are deleted too.',
}

const deletions = { topic: '/v1/topic/delete', queue: '/v1/queue/delete', log: '/v1/log/delete' }

export function Delete({ name, kind, records }: DeleteProps) {
  const all = allOf(records, kind === 'queue' ? 'message' : 'record')
  const needs = [deletions[kind], { [kind]: name }] as const
  const remove = async () => {
    await post(...needs)
    goTo(`${kind}s`)
    return `The ${kind} ${nameText(name)} was deleted.`
  }
  return (
    <Ask
      label={`Delete this ${kind}…`}
      title={`Delete ${nameText(name)}`}
      verb={`Delete ${all}`}
      needs={needs}
      isDanger
      act={remove}
    >
      <p>
        This permanently deletes the {kind} and {all} on all peers. {alsoDeleted[kind]}
      </p>
      <UsedBy name={name} kind={kind} />
    </Ask>
  )
}

function UsedBy({ name, kind }: Omit<DeleteProps, 'records'>) {
  const own = splitName(name)
  const links = useLinks()?.filter(
    ({ namespace, flows }) => namespace === own.namespace && flows.some(({ flow }) => flow === `${kind}:${own.name}`),
  )
  const schedules = useSchedules()?.filter(({ queue }) => kind === 'queue' && queue === name)
  const sources = useInventory()?.queues.filter(
    ({ deadLetterQueue, keepsNoDeadLetters }) => kind === 'queue' && deadLetterQueue === name && !keepsNoDeadLetters,
  )
  if (schedules === undefined || sources === undefined) return <Loading />
  const users = [
    ...(links ?? []).map((link) => `the link ${link.name}`),
    ...schedules.map(({ id, name = id }) => `the schedule ${name}`),
    ...sources.map(({ storedName }) => `the dead letters of ${nameText(storedName)}`),
  ]
  return (
    <>
      {users.length > 0 && <p class="bad">It is used by {users.join(', ')}.</p>}
      {links === undefined && <p>Whether a link uses it is not known.</p>}
    </>
  )
}
