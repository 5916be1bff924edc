/** Changes the settings of topics and logs, and deletes topics, queues and logs. */
import { useEffect, useState } from 'preact/hooks'
import type { TopicChange, TopicSettings } from '../../base/types.ts'
import { goTo } from './address.ts'
import { post } from './api.ts'
import { Ask, NumberField, numberIn, SettingsForm } from './forms.tsx'
import { Failure, Loading } from './parts.tsx'
import { allOf, messageOf } from './text.ts'

const day = 86_400_000
const MiB = 1_048_576

export function Settings({ kind, name }: { kind: 'topic' | 'log'; name: string }) {
  const [settings, setSettings] = useState<TopicSettings>()
  const [failure, setFailure] = useState('')
  useEffect(() => {
    post<TopicSettings>(`/v1/${kind}/settings`, { [kind]: name }).then(setSettings, (error) =>
      setFailure(messageOf(error)),
    )
  }, [kind, name])
  const save = async (form: FormData) => {
    const { retention, keep } = topicChangeIn(form)
    const change = kind === 'log' ? { retention } : { retention, keep }
    setSettings(await post<TopicSettings>(`/v1/${kind}/configure`, { [kind]: name, settings: change }))
    return `The settings of ${name} were changed on all peers.`
  }
  if (settings === undefined) return failure === '' ? <Loading /> : <Failure text={failure} />
  return (
    <SettingsForm act={save}>
      {kind === 'log' ? <RetentionFields {...settings.retention} /> : <TopicFields settings={settings} />}
      {settings.compact && <p class="soft wide">Compaction is on: the newest record of each key is retained.</p>}
    </SettingsForm>
  )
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
        empty="--keep of each peer"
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

export function Delete({ name, kind, records }: DeleteProps) {
  const all = allOf(records, kind === 'queue' ? 'message' : 'record')
  const remove = async () => {
    await post(`/v1/${kind}/delete`, { [kind]: name })
    goTo(`${kind}s`)
    return `The ${kind} ${name} was deleted, with ${all}.`
  }
  return (
    <Ask label={`Delete this ${kind}…`} title={`Delete ${name}`} verb={`Delete ${all}`} isDanger act={remove}>
      <p>
        This permanently deletes the {kind} and {all} on all peers. {alsoDeleted[kind]}
      </p>
    </Ask>
  )
}
