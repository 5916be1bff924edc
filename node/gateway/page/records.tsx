/** Shows records in a table. The user can expand a row to see the whole record. */
import { useState } from 'preact/hooks'
import type { QueueRecordJson } from '../http/record-json.ts'
import type { ShownValue } from '../http/scan.ts'
import type { ShownRecord } from '../http/search.ts'
import { linkTo } from './address.ts'
import { post } from './api.ts'
import { base64Of, rawOf, useDecoded } from './decoded.ts'
import { seesCluster } from './me.ts'
import { Fact, Peer } from './parts.tsx'
import { useLoaded } from './state.ts'
import { splitName } from './stored-name.ts'
import { type Column, Table } from './table.tsx'
import { cut, many, when } from './text.ts'
import { ShortValue, Value } from './value.tsx'

/** A record of a topic, a queue or a log. Records of a log have no publisher. */
export type ListedRecord = Pick<ShownRecord, 'id' | 'offset' | 'time' | 'key' | 'headers' | keyof ShownValue> & {
  publisher?: string
  isTombstone?: boolean
  /** The JSON that a schema has made of the stored value. */
  decoded?: string | undefined
  /** Set if `value` may be only the beginning. */
  loadWhole?(): Promise<ShownValue>
}

const keyChars = 30

export function Records({
  label,
  source,
  records: stored,
  more = [],
}: {
  label: string
  /** The stored name of the topic, queue or log, whose schemas decode the records. */
  source: string
  records: ListedRecord[]
  more?: Column<ListedRecord>[]
}) {
  const records = useDecoded(source, stored)
  const [open, setOpen] = useState<string>()
  const columns: Column<ListedRecord>[] = [
    {
      head: 'Time',
      cell: ({ id, time, offset }) => (
        <button
          type="button"
          class="open"
          aria-expanded={id === open}
          aria-label={`Record ${offset}, ${when(time)}`}
          onClick={() => setOpen(id === open ? undefined : id)}
        >
          {when(time)}
        </button>
      ),
    },
    { head: 'Offset', by: ({ offset }) => offset, cell: ({ offset }) => offset },
    { head: 'Key', cell: ({ key }) => (key === undefined ? '–' : cut(key, keyChars)) },
    ...more,
    { head: 'Value', cell: (record) => <ShortValue {...record} /> },
  ]
  return (
    <Table
      label={label}
      rows={records}
      showsAll
      keyOf={({ id }) => id}
      columns={columns}
      details={(record) => (record.id === open ? <Whole source={source} record={record} /> : undefined)}
    />
  )
}

export function Whole({ source, record }: { source: string; record: ListedRecord }) {
  const { id, publisher, headers } = record
  return (
    <>
      <Value source={source} record={record} />
      <dl>
        {Object.entries(headers).map(([name, text]) => (
          <Fact key={name} name={name}>
            {text}
          </Fact>
        ))}
        {record.key !== undefined && (
          <Fact name="Key">
            <Key source={source} text={record.key} />
          </Fact>
        )}
        {publisher !== undefined && (
          <>
            <Fact name="Published by">
              <Peer id={publisher} />
            </Fact>
            <Fact name="Record">{seesCluster() ? <a href={linkTo('records', ...id.split('/'))}>{id}</a> : id}</Fact>
          </>
        )}
      </dl>
    </>
  )
}

/** A key that begins with a zero byte may name a schema. `keyTextOf` in the core says how bytes become this text. */
function Key({ source, text }: { source: string; text: string }) {
  const { value: [decoded] = [] } = useLoaded(text, async () => {
    if (!text.startsWith('\0')) return []
    const isBinary = /\p{Surrogate}/u.test(text)
    const latin1 = () => text.replace(/./gs, (char) => String.fromCharCode(char.charCodeAt(0) & 0xff))
    const value = isBinary ? btoa(latin1()) : base64Of({ value: text, encoding: 'text' })
    return post<(string | null)[]>('/v1/schema/decode', { ...splitName(source), records: [{ value }], isKey: true })
  })
  return decoded ?? text
}

const reasons: Record<string, string> = {
  undecodable: 'could not be decoded',
  rejected: 'rejected by a consumer',
  expired: 'expired',
  maxlen: 'the queue was full',
  unknown: 'sent here directly',
}

export function reasonText(reason: string): string {
  return Object.hasOwn(reasons, reason) ? (reasons[reason] as string) : 'reached the delivery limit'
}

/** Shows why a record became a dead letter. */
export const reasonColumn: Column<ListedRecord> = {
  head: 'Reason',
  cell({ headers }) {
    const {
      'grapevine-dead-reason': reason = '',
      'grapevine-dead-attempts': attempts,
      'grapevine-dead-error': error,
    } = headers
    const isLimit = attempts !== undefined && !Object.hasOwn(reasons, reason)
    const text = isLimit
      ? `unacknowledged after ${many(Number(attempts), 'delivery', 'deliveries')}`
      : reasonText(reason)
    return reason === '' ? '–' : error === undefined ? text : `${text}: ${error}`
  },
}

export function shownOf(record: QueueRecordJson): ShownRecord {
  return { ...record, id: `${record.feed}/${record.index}`, ...shownValueOf(record.value) }
}

/** A base64 value is shown as text if its bytes are valid UTF-8. */
export function shownValueOf(value: string): ShownValue {
  const raw = rawOf({ value, encoding: 'base64' })
  try {
    return {
      value: new TextDecoder('utf-8', { fatal: true, ignoreBOM: true }).decode(raw),
      encoding: 'text',
      bytes: raw.length,
    }
  } catch {
    // The bytes are not UTF-8.
    return { value, encoding: 'base64', bytes: raw.length }
  }
}
