/** Shows records in a table. The user can expand a row to see the whole record. */
import { useState } from 'preact/hooks'
import type { QueueRecordJson } from '../http/record-json.ts'
import type { ShownValue } from '../http/scan.ts'
import type { ShownRecord } from '../http/search.ts'
import { linkTo } from './address.ts'
import { useDecoded } from './decoded.ts'
import { Fact, Peer } from './parts.tsx'
import { say } from './state.ts'
import { type Column, Table } from './table.tsx'
import { bytes, many, when } from './text.ts'

/** A record of a topic, a queue or a log. Records of a log have no publisher. */
export type ListedRecord = Pick<ShownRecord, 'id' | 'offset' | 'time' | 'key' | 'headers' | keyof ShownValue> & {
  publisher?: string
  /** Whether `value` is the JSON that a schema has made of the stored bytes. */
  isDecoded?: boolean
}

/** The table truncates values and keys to these lengths. */
const valueChars = 200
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
    { head: 'Value', cell: ({ value }) => <code>{cut(value, valueChars)}</code> },
  ]
  return (
    <Table
      label={label}
      rows={records}
      keyOf={({ id }) => id}
      columns={columns}
      details={(record) => (record.id === open ? <Whole record={record} /> : undefined)}
    />
  )
}

export function Whole({ record }: { record: ListedRecord }) {
  const { id, publisher, headers, value, encoding } = record
  const shown = pretty(record)
  const isCut = !record.isDecoded && encoding === 'text' && new TextEncoder().encode(value).length < record.bytes
  return (
    <>
      <pre>{shown}</pre>
      <button type="button" class="link" onClick={() => copy(shown)}>
        Copy the value
      </button>
      {record.isDecoded && <p class="soft">The value is shown as its schema decodes it.</p>}
      {isCut && <p class="soft">The value has {bytes(record.bytes)}, and only its beginning is shown.</p>}
      <dl>
        {Object.entries(headers).map(([name, text]) => (
          <Fact key={name} name={name}>
            {text}
          </Fact>
        ))}
        {record.key !== undefined && <Fact name="Key">{record.key}</Fact>}
        {publisher !== undefined && (
          <>
            <Fact name="Published by">
              <Peer id={publisher} />
            </Fact>
            <Fact name="Record">
              <a href={linkTo('records', ...id.split('/'))}>{id}</a>
            </Fact>
          </>
        )}
      </dl>
    </>
  )
}

async function copy(text: string): Promise<void> {
  await navigator.clipboard.writeText(text)
  say('Copied.')
}

export function cut(text: string, chars: number): string {
  return text.length > chars ? `${text.slice(0, chars)}…` : text
}

export function pretty({ value, encoding, isDecoded }: Pick<ListedRecord, 'value' | 'encoding' | 'isDecoded'>): string {
  // Parsing would round a long number.
  if (isDecoded && /\d{16}/.test(value)) return value
  if (encoding === 'base64') return `(base64) ${value}`
  try {
    return JSON.stringify(JSON.parse(value), null, 2)
  } catch {
    // The value is not JSON, so it is shown as it is.
    return value
  }
}

const reasons: Record<string, string> = {
  undecodable: 'could not be decoded',
  rejected: 'rejected by a consumer',
  expired: 'expired',
  maxlen: 'the queue was full',
}

/** Shows why a record became a dead letter. */
export const reasonColumn: Column<ListedRecord> = {
  head: 'Reason',
  cell({ headers: { 'grapevine-dead-reason': reason = '', 'grapevine-dead-attempts': attempts = '0' } }) {
    if (Object.hasOwn(reasons, reason)) return reasons[reason]
    return `unacknowledged after ${many(Number(attempts), 'delivery', 'deliveries')}`
  },
}

export function shownOf(record: QueueRecordJson): ShownRecord {
  return { ...record, id: `${record.feed}/${record.index}`, ...shownValueOf(record.value) }
}

/** A base64 value is shown as text if its bytes are valid UTF-8. */
export function shownValueOf(value: string): ShownValue {
  const raw = Uint8Array.from(atob(value), (char) => char.charCodeAt(0))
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
