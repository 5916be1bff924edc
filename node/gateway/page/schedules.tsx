/** Lists, adds and cancels schedules. */
import type { ScheduleSummary } from '../../base/types.ts'
import { post } from './api.ts'
import { base64Of } from './decoded.ts'
import { Ask, Choice, namedOptions, textIn, useOwnNamespaces } from './forms.tsx'
import { may } from './may.ts'
import { isAdministrator } from './me.ts'
import { Empty, Loading, Named, Title } from './parts.tsx'
import { useInventory, useSchedules } from './state.ts'
import { nameText } from './stored-name.ts'
import { Table } from './table.tsx'
import { exactDuration, when } from './text.ts'

export function Schedules() {
  const schedules = useSchedules()
  return (
    <>
      <Title text="Schedules">
        <Add existing={schedules ?? []} />
      </Title>
      {schedules === undefined && <Loading />}
      {schedules?.length === 0 && <Empty>There are no schedules.</Empty>}
      {schedules !== undefined && schedules.length > 0 && (
        <Table
          isMain
          label="Schedules"
          rows={schedules}
          keyOf={({ id }) => id}
          textOf={({ id, name, queue, exchange, subject }) => [id, name, queue, exchange, subject].join(' ')}
          columns={[
            { head: 'Schedule', by: ({ id, name }) => name ?? id },
            { head: 'Sends to', cell: destinationOf },
            { head: 'When', cell: rhythmOf },
            { head: 'Next', by: ({ nextAt }) => -nextAt, cell: ({ nextAt }) => when(nextAt) },
            { head: 'Sent', by: ({ sent }) => sent },
            { head: '', cell: (schedule) => <Cancel {...schedule} /> },
          ]}
        />
      )}
    </>
  )
}

function destinationOf({ queue, exchange, subject }: ScheduleSummary) {
  if (queue !== undefined) return <Named view="queues" name={queue} />
  return exchange === undefined ? subject : <Named view="exchanges" name={exchange} />
}

function rhythmOf({ cron, timeZone = 'UTC', periodMs }: ScheduleSummary): string {
  if (cron !== undefined) return `${cron} (${timeZone})`
  return periodMs === undefined ? 'once' : `every ${exactDuration(periodMs)}`
}

/** A user may cancel only that user's own schedules, and the list does not say whose a schedule is. */
function Cancel({ id, name = id, queue, exchange, subject, route }: ScheduleSummary) {
  const cancel = async () => {
    const { isCancelled } = await post<{ isCancelled: boolean }>('/v1/schedule/cancel', { id })
    if (isCancelled) return `The schedule ${name} was cancelled.`
    return `Nothing was cancelled: the schedule has ended${isAdministrator() ? '' : ', or belongs to another user'}.`
  }
  const needs = ['/v1/schedule/add', { message: { queue, exchange, subject, route } }] as const
  return (
    <Ask label="Cancel…" title={`Cancel ${name}`} verb="Cancel the schedule" needs={needs} isDanger act={cancel}>
      <p>The schedule sends no further messages. Those that it has sent remain.</p>
    </Ask>
  )
}

function Add({ existing }: { existing: ScheduleSummary[] }) {
  const add = async (form: FormData) => {
    const queue = textIn(form, 'queue')
    const name = textIn(form, 'name').trim()
    if (existing.some((each) => each.name === name && each.queue === queue))
      throw new Error(`${name} exists already. Choose another name.`)
    const message = { queue, value: base64Of({ value: textIn(form, 'value'), encoding: 'text' }) }
    await post('/v1/schedule/add', {
      message,
      schedule: { name, cron: textIn(form, 'cron'), timeZone: textIn(form, 'zone') },
    })
    return `The schedule ${name} sends to ${nameText(queue)}.`
  }
  const zone = Intl.DateTimeFormat().resolvedOptions().timeZone
  return (
    <Ask
      label="New schedule…"
      title="New schedule"
      verb="Create"
      needs={useOwnNamespaces('write').length > 0}
      act={add}
    >
      <label>
        Name <input name="name" required autocomplete="off" />
      </label>
      <WritableQueues />
      <label>
        Times, as for cron <input name="cron" required placeholder="0 9 * * 1-5" />
      </label>
      <Choice label="Time zone" name="zone" options={[...new Set([zone, ...Intl.supportedValuesOf('timeZone')])]} />
      <label>
        Value <textarea name="value" rows={3} required />
      </label>
    </Ask>
  )
}

function WritableQueues() {
  const queues = useInventory()?.queues.filter(({ isTemporary }) => !isTemporary) ?? []
  const names = queues.map(({ storedName }) => storedName).filter((queue) => may(['/v1/queue/send', { queue }]))
  return <Choice label="Queue" name="queue" options={namedOptions(names)} />
}
