/** The dialog that moves a group on a topic or a log to another position. */
import { useEffect, useState } from 'preact/hooks'
import type { ShownRecords } from '../http/search.ts'
import { get, post } from './api.ts'
import { Ask } from './forms.tsx'
import { allOf, many } from './text.ts'

interface SeekProps {
  name: string
  lag: number | undefined
  /**
   * The topic that the group reads. If it is set, the dialog shows how many records will be delivered after the seek.
   */
  topic?: string
  /** With the field `to`, this request moves the group. */
  needs: readonly [path: string, body: object]
}

export function Seek({ name, lag, topic, needs }: SeekProps) {
  const [to, setTo] = useState('earliest')
  const [time, setTime] = useState('')
  const since = to === 'time' && time !== '' ? new Date(time).getTime() : undefined
  const act = async () => {
    const [path, body] = needs
    await post(path, { ...body, to: since === undefined ? to : { time: since } })
    const position = to === 'time' ? time.replace('T', ' ') : `the ${to === 'latest' ? 'end' : 'beginning'}`
    return `The group ${name} continues from ${position}.`
  }
  return (
    <Ask
      label="Seek…"
      title={`Move ${name} to another position`}
      verb="Move the group"
      needs={needs}
      isDanger
      act={act}
    >
      <label>
        Continue from
        <select value={to} onChange={(event) => setTo(event.currentTarget.value)}>
          <option value="earliest">the earliest record</option>
          <option value="latest">the end</option>
          <option value="time">a time</option>
        </select>
      </label>
      {to === 'time' && (
        <label>
          Time in {Intl.DateTimeFormat().resolvedOptions().timeZone}
          <input
            type="datetime-local"
            step="1"
            required
            value={time}
            onInput={(event) => setTime(event.currentTarget.value)}
          />
        </label>
      )}
      {to === 'latest' ? (
        <p>The group will skip {allOf(lag, 'unacknowledged record')}.</p>
      ) : (
        <Redelivered topic={topic} since={since} lag={lag} />
      )}
    </Ask>
  )
}

function Redelivered({
  topic,
  since,
  lag,
}: {
  topic: string | undefined
  since: number | undefined
  lag: number | undefined
}) {
  const [found, setFound] = useState<ShownRecords>()
  useEffect(() => {
    if (topic === undefined) return undefined
    let isOver = false
    const query = new URLSearchParams({ topic, max: '1', ...(since && { time: String(since) }) })
    get<ShownRecords>(`/v1/records?${query}`).then(
      (first) => !isOver && setFound(first),
      // The dialog works without its estimate.
      () => undefined,
    )
    return () => {
      isOver = true
    }
  }, [topic, since])
  const after = found && found.endOffset - (found.records[0]?.offset ?? found.endOffset)
  const records = after === undefined ? 'All records from that position' : `About ${many(after, 'record')}`
  const skipped =
    after !== undefined && lag !== undefined && lag > after
      ? `including at least ${many(lag - after, 'unacknowledged record')}`
      : 'even unacknowledged ones'
  return (
    <p>
      {records} will be delivered, including records that were already acknowledged.
      {since !== undefined && ` Earlier records are skipped, ${skipped}.`}
    </p>
  )
}
