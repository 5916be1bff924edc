/** Browses and searches the records of a topic or of a log partition. The search terms are stored in the URL. */
import { useState } from 'preact/hooks'
import type { Found, Range } from '../http/scan.ts'
import { place, setQuery } from './address.ts'
import { get } from './api.ts'
import { Empty, Failure, IfReadable } from './parts.tsx'
import { type ListedRecord, Records } from './records.tsx'
import { changes, useLoaded } from './state.ts'
import { nameText } from './stored-name.ts'
import { count, many, when } from './text.ts'

const fields = ['from', 'key', 'header', 'text'] as const
type Query = Record<(typeof fields)[number], string>

const pageRecords = 50

type Page = Found<ListedRecord> & Range

interface SearchProps {
  source: { topic: string } | { log: string; partition: string }
  /** The current end offset, which shows whether newer records have arrived. */
  end: number
}

const pathOf = (source: SearchProps['source']) => ('log' in source ? '/v1/log/records' : '/v1/records')

export function Search(props: SearchProps) {
  return (
    <IfReadable needs={[`GET ${pathOf(props.source)}`, props.source]}>
      <Results {...props} />
    </IfReadable>
  )
}

/** The peer cuts long values in a list. This lets the record fetch the rest. */
export function withWhole(source: SearchProps['source'], record: ListedRecord): ListedRecord {
  const loadWhole = async () => {
    const { records } = await get<Page>(pathOf(source), { ...source, offset: String(record.offset), whole: 'true' })
    if (records[0]?.id !== record.id) throw new Error('The record has been removed.')
    return records[0]
  }
  return { ...record, loadWhole }
}

function Results({ source, end }: SearchProps) {
  const name = 'log' in source ? source.log : source.topic
  const query = Object.fromEntries(fields.map((name) => [name, place.value.query.get(name) ?? ''])) as Query
  const asked = JSON.stringify([source, query])
  const pageAfter = async (before?: Page): Promise<Page> => {
    const more = await get<Page>(`${pathOf(source)}?${parametersOf(source, query, before?.next)}`)
    const records = [...(before?.records ?? []), ...more.records.map((record) => withWhole(source, record))]
    return { ...more, records, looked: (before?.looked ?? 0) + more.looked, endOffset: (before ?? more).endOffset }
  }
  const { value: found, failure, isBusy, reload } = useLoaded(asked, pageAfter)
  const look = (before?: Page) => reload(() => pageAfter(before))

  const isNewest = query.from === ''
  const fresh = isNewest && found !== undefined ? end - found.endOffset : 0
  const isFiltered = query.key + query.header + query.text !== ''
  return (
    <>
      <SearchForm key={asked} query={query} />
      <Failure text={failure} />
      {fresh > 0 && (
        <p>
          <button type="button" class="link" onClick={() => look()}>
            Show {many(fresh, 'newer record')}
          </button>
        </p>
      )}
      {found !== undefined && found.records.length > 0 && (
        <Records label={`Records of ${nameText(name)}`} source={name} records={found.records} />
      )}
      {found === undefined ? (
        failure === '' && <Empty>Searching…</Empty>
      ) : (
        <p class="soft" role="status">
          {found.looked === 0 ? 'There are no records here. ' : ''}
          {isFiltered &&
            found.looked > 0 &&
            `${count(found.records.length)} found in ${many(found.looked, 'record')}, ${isNewest ? 'back' : 'up'} to ${when(found.lookedTo ?? 0)}. `}
          {found.next !== undefined && (
            <button type="button" disabled={isBusy} onClick={() => look(found)}>
              {isFiltered ? 'Search further' : isNewest ? 'Older records' : 'Newer records'}
            </button>
          )}
        </p>
      )}
    </>
  )
}

function SearchForm({ query }: { query: Query }) {
  const [start, setStart] = useState(kindOf(query.from))
  const search = (event: SubmitEvent) => {
    event.preventDefault()
    const form = new FormData(event.currentTarget as HTMLFormElement)
    const next = Object.fromEntries(fields.map((name) => [name, String(form.get(name) ?? '')]))
    setQuery({ ...next, from: start === 'newest' ? '' : start === 'oldest' ? '0' : next.from }, { isNew: true })
    // The same search can have new results.
    changes.value++
  }
  return (
    <search>
      <form class="search" onSubmit={search}>
        <label>
          Start at
          <select value={start} onChange={(event) => setStart(event.currentTarget.value as Start)}>
            <option value="newest">the newest record</option>
            <option value="oldest">the oldest record</option>
            <option value="offset">an offset</option>
            <option value="time">a time</option>
          </select>
        </label>
        {start === 'offset' && (
          <label>
            Offset{' '}
            <input
              name="from"
              type="number"
              min="0"
              required
              defaultValue={/^\d+$/.test(query.from) ? query.from : ''}
            />
          </label>
        )}
        {start === 'time' && (
          <label>
            Time{' '}
            <input
              name="from"
              type="datetime-local"
              step="1"
              required
              defaultValue={query.from.includes('T') ? query.from : ''}
            />
          </label>
        )}
        <label>
          Key <input name="key" defaultValue={query.key} />
        </label>
        <label>
          Header <input name="header" placeholder="NAME=VALUE" defaultValue={query.header} />
        </label>
        <label>
          Value contains <input name="text" defaultValue={query.text} />
        </label>
        <button type="submit">Search</button>
      </form>
    </search>
  )
}

type Start = 'newest' | 'oldest' | 'offset' | 'time'

function kindOf(from: string): Start {
  return from === '' ? 'newest' : from === '0' ? 'oldest' : from.includes('T') ? 'time' : 'offset'
}

function parametersOf(
  source: SearchProps['source'],
  { from, key, header, text }: Query,
  next: number | undefined,
): URLSearchParams {
  const kind = kindOf(from)
  const start = { newest: 'before', oldest: 'offset', offset: 'offset', time: 'offset' }[kind]
  const given = {
    ...source,
    key,
    header,
    text,
    max: String(pageRecords),
    ...(kind === 'newest' && { order: 'newest' }),
    ...(kind === 'time' && next === undefined && { time: String(new Date(from).getTime()) }),
    ...(kind === 'offset' && { offset: from }),
    ...(next !== undefined && { [start]: String(next) }),
  }
  return new URLSearchParams(Object.entries(given).filter(([, value]) => value !== ''))
}
