/** Shows and removes the retained messages of subjects, and publishes to a subject. */
import { useState } from 'preact/hooks'
import type { SubjectValue } from '../../base/types.ts'
import { place, setQuery } from './address.ts'
import { post } from './api.ts'
import { Compose, type Content } from './compose.tsx'
import { Ask, Check, Choice, textIn, useNamespaces } from './forms.tsx'
import { hasAny } from './me.ts'
import { Empty, Failure, IfReadable, Loading } from './parts.tsx'
import { shownValueOf, Whole } from './records.tsx'
import { changes, useLoaded } from './state.ts'
import { Table } from './table.tsx'
import { bytes, when } from './text.ts'
import { ShortValue } from './value.tsx'

const firstValues = 200

export function Retained() {
  const { query } = place.value
  const names = useNamespaces()?.map(({ name }) => name)
  const namespace = query.get('namespace') ?? names?.[0]
  const filter = query.get('filter') ?? '#'
  if (names === undefined || namespace === undefined) return <Loading />
  const search = (event: SubmitEvent) => {
    event.preventDefault()
    const form = new FormData(event.currentTarget as HTMLFormElement)
    setQuery({ namespace: textIn(form, 'namespace'), filter: textIn(form, 'filter') })
    changes.value++
  }
  return (
    <>
      <form class="filter" onSubmit={search}>
        <Choice label="Namespace" name="namespace" options={names} value={namespace} />
        <label>
          Filter <input name="filter" defaultValue={filter} required />
        </label>
        <button type="submit">Search</button>
      </form>
      <Publish namespace={namespace} />
      <IfReadable needs={['/v1/subject/retained', { namespace, filter }]}>
        <Values namespace={namespace} filter={filter} />
      </IfReadable>
    </>
  )
}

function Values({ namespace, filter }: { namespace: string; filter: string }) {
  const [max, setMax] = useState(firstValues)
  const [open, setOpen] = useState<string>()
  const { value: values, failure } = useLoaded(`${namespace} ${filter} ${max}`, () =>
    post<SubjectValue<string>[]>('/v1/subject/retained', { namespace, filter, max }),
  )
  if (values === undefined) return failure === '' ? <Loading /> : <Failure text={failure} />
  if (values.length === 0) return <Empty>No retained message matches.</Empty>
  const rows = values.map((each) => ({
    ...each,
    ...shownValueOf(each.value),
    id: each.subject,
    offset: 0,
    key: undefined,
  }))
  return (
    <>
      <Failure text={failure} />
      <Table
        label="Retained messages"
        rows={rows}
        showsAll
        keyOf={({ id }) => id}
        columns={[
          {
            head: 'Subject',
            cell: ({ id }) => (
              <button
                type="button"
                class="open"
                aria-expanded={id === open}
                onClick={() => setOpen(id === open ? undefined : id)}
              >
                {id}
              </button>
            ),
          },
          { head: 'Time', cell: ({ time }) => when(time) },
          { head: 'Size', cell: (each) => bytes(each.bytes) },
          { head: 'Value', cell: (each) => <ShortValue {...each} /> },
          { head: '', cell: ({ subject }) => <Remove namespace={namespace} subject={subject} /> },
        ]}
        details={(record) => (record.id === open ? <Whole source={record.subject} record={record} /> : undefined)}
      />
      {values.length === max && (
        <button type="button" onClick={() => setMax(2 * max)}>
          Show more
        </button>
      )}
    </>
  )
}

function Remove({ namespace, subject }: { namespace: string; subject: string }) {
  const needs = ['/v1/subject/publish', { namespace, subject, value: '', retain: true }] as const
  const remove = async () => {
    await post(...needs)
    return `The retained message of ${subject} was removed.`
  }
  return (
    <Ask label="Remove…" title={`Remove ${subject}`} verb="Remove the message" needs={needs} isDanger act={remove}>
      <p>New subscribers no longer get the message. Present subscribers get an empty message.</p>
    </Ask>
  )
}

function Publish({ namespace }: { namespace: string }) {
  const send = async (content: Content, form: FormData) => {
    const subject = textIn(form, 'subject')
    await post('/v1/subject/publish', { namespace, subject, ...content, retain: form.has('retain') })
    return `The message was published to ${subject}.`
  }
  return (
    <Compose verb="Publish" noun="message" needs={hasAny('write', namespace)} send={send}>
      <label>
        Subject <input name="subject" required />
      </label>
      <Check name="retain">Retain the message, in place of the subject's retained message</Check>
    </Compose>
  )
}
