/** The dialog that moves a group on a topic or a log to another position. */
import { useState } from 'preact/hooks'
import type { ShownRecords } from '../http/search.ts'
import { get, post } from './api.ts'
import { Ask } from './forms.tsx'
import { useLoaded } from './state.ts'
import { allOf, many, sum } from './text.ts'

/** The topic, or one partition of the log, with the request that lists its records. */
interface Part {
  path: '/v1/records' | '/v1/log/records'
  query: Record<string, string>
  lag: number | undefined
}

interface SeekProps {
  name: string
  lag: number | undefined
  parts: readonly Part[]
  /** With the field `to`, this request moves the group. */
  needs: readonly [path: string, body: object]
}

export function Seek({ name, lag, parts, needs }: SeekProps) {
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
        <Redelivered parts={parts} since={since} />
      )}
    </Ask>
  )
}

function Redelivered({ parts, since }: { parts: readonly Part[]; since: number | undefined }) {
  const recordsAfter = async ({ path, query }: Part): Promise<number> => {
    const asked = { ...query, max: '1', ...(since && { time: String(since) }) }
    const { records, endOffset } = await get<Pick<ShownRecords, 'records' | 'endOffset'>>(path, asked)
    return endOffset - (records[0]?.offset ?? endOffset)
  }
  // The dialog works without its estimate.
  const { value: after } = useLoaded(`${parts.length} ${since}`, () => Promise.all(parts.map(recordsAfter)))
  const records = after?.length ? `About ${many(sum(after), 'record')}` : 'All records from that position'
  const least = sum(parts.map(({ lag = 0 }, at) => Math.max(0, lag - (after?.[at] ?? lag))))
  const skipped = least > 0 ? `including at least ${many(least, 'unacknowledged record')}` : 'even unacknowledged ones'
  return (
    <p>
      {records} will be delivered, including records that were already acknowledged.
      {since !== undefined && ` Earlier records are skipped, ${skipped}.`}
    </p>
  )
}
