/** The dialogs that add partitions to a log, remove its oldest records, and recover it after a loss of its quorum. */
import type { LogStatus, RecoveredPartition } from '../../base/types.ts'
import { post } from './api.ts'
import { peerLabel } from './cluster.ts'
import { Ask, Choice, NumberField, numberIn } from './forms.tsx'
import { isAdministrator } from './me.ts'
import { Failure, Loading } from './parts.tsx'
import { useLoaded } from './state.ts'
import { nameText } from './stored-name.ts'
import { count, many } from './text.ts'

export function Grow({ name: log, partitions }: LogStatus) {
  const grow = async (form: FormData) => {
    const wanted = numberIn(form, 'partitions') ?? partitions
    await post('/v1/log/grow', { log, partitions: wanted })
    return `The log ${nameText(log)} has ${many(wanted, 'partition')}.`
  }
  return (
    <Ask
      label="Add partitions…"
      title={`Partitions of ${nameText(log)}`}
      verb="Add"
      needs={['/v1/log/grow', { log }]}
      act={grow}
    >
      <NumberField
        label="Partitions in all"
        name="partitions"
        value={partitions + 1}
        min={partitions + 1}
        max={1_000}
      />
      <p>This cannot be undone. Keys move to other partitions, so a key's old and new records are not in order.</p>
    </Ask>
  )
}

export function Trim({ name: log, state }: LogStatus) {
  const trim = async (form: FormData) => {
    const place = { partition: numberIn(form, 'partition') ?? 0, before: numberIn(form, 'before') ?? 0 }
    await post('/v1/log/trim', { log, ...place })
    return `Partition ${place.partition} has no records before offset ${count(place.before)}.`
  }
  const options = state.map(
    ({ partition, end }) => [`${partition}`, `${partition}, which ends at ${count(end)}`] as const,
  )
  return (
    <Ask
      label="Trim…"
      title={`Trim ${nameText(log)}`}
      verb="Remove the records"
      needs={['/v1/log/trim', { log }]}
      isDanger
      act={trim}
    >
      <Choice label="Partition" name="partition" options={options} />
      <NumberField label="First offset to keep" name="before" />
      <p>This permanently removes all earlier records of the partition, even if groups have not read them.</p>
    </Ask>
  )
}

export function Recover({ log }: { log: string }) {
  const recover = async () => {
    const recovered = await post<RecoveredPartition[]>('/v1/log/recover', { log })
    return `${many(recovered.length, 'partition')} of ${nameText(log)} recovered.`
  }
  return (
    <Ask
      label="Recover…"
      title={`Recover ${nameText(log)}`}
      verb="Recover the log"
      needs={isAdministrator()}
      isForRepair
      isDanger
      act={recover}
    >
      <RecoveryPlan log={log} />
    </Ask>
  )
}

function RecoveryPlan({ log }: { log: string }) {
  const { value: plan, failure } = useLoaded(log, () =>
    post<RecoveredPartition[]>('/v1/log/recover', { log, dryRun: true }),
  )
  if (plan === undefined) return failure === '' ? <Loading /> : <Failure text={failure} />
  return plan.map(({ partition, end, missing }) => (
    <p key={partition}>
      Partition {partition} continues at offset {count(end)}. Later records that only{' '}
      {missing.map(peerLabel).join(' and ')} had are lost, even if they were confirmed.
    </p>
  ))
}
