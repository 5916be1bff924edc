/** Browses and searches the records of a topic or of a log partition. The search terms are stored in the URL. */
import { useEffect, useRef, useState } from 'preact/hooks'
import type { Found, Range } from '../http/scan.ts'
import { place, setQuery } from './address.ts'
import { get } from './api.ts'
import { isReadOnly } from './me.ts'
import { Empty, Failure, NoMessages } from './parts.tsx'
import { type ListedRecord, Records } from './records.tsx'
import { changes } from './state.ts'
import { count, many, messageOf, when } from './text.ts'

const fields = ['from', 'key', 'header', 'text'] as const
type Query = Record<(typeof fields)[number], string>

const pageRecords = 50

type Page = Found<ListedRecord> & Range

interface SearchProps {
  source: { topic: string } | { log: string; partition: string }
  /** The current end offset, which shows whether newer records have arrived. */
  end: number
}

export function Search(props: SearchProps) {
  return isReadOnly() ? <NoMessages /> : <Results {...props} />
}

function Results({ source, end }: SearchProps) {
  const [path, name] = 'log' in source ? ['/v1/log/records', source.log] : ['/v1/records', source.topic]
  const query = Object.fromEntries(fields.map((name) => [name, place.value.query.get(name) ?? ''])) as Query
  const asked = JSON.stringify([source, query])
  const changed = changes.value
  const [found, setFound] = useState<Page>()
  const [failure, setFailure] = useState('')
  const [isBusy, setBusy] = useState(false)
  const turn = useRef(0)

  const look = async (before?: Page) => {
    const ours = ++turn.current
    setBusy(true)
    try {
      const more = await get<Page>(`${path}?${parametersOf(source, query, before?.next)}`)
      if (ours !== turn.current) return
      const earlier = before ?? { records: [], looked: 0 }
      setFound({ ...more, records: [...earlier.records, ...more.records], looked: earlier.looked + more.looked })
      setFailure('')
    } catch (error) {
      if (ours === turn.current) setFailure(messageOf(error))
    }
    if (ours === turn.current) setBusy(false)
  }
  // biome-ignore lint/correctness/useExhaustiveDependencies: `asked` covers all inputs of `look`
  useEffect(() => void look(), [asked, changed])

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
        <Records label={`Records of ${name}`} source={name} records={found.records} />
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
