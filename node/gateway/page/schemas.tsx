/** Lists the schemas of all namespaces, and shows the versions of one subject. */
import type { Compatibility, SchemaVersion } from '../../base/types.ts'
import { goTo, linkTo } from './address.ts'
import { post } from './api.ts'
import { Ask, Choice, textIn } from './forms.tsx'
import { commaList, Empty, Fact, Failure, Loading, Missing, NamespaceTag, Tabs, Title } from './parts.tsx'
import { useInventory, useLoaded } from './state.ts'
import { Table } from './table.tsx'
import { indented } from './text.ts'

export function Schemas() {
  const schemas = useInventory()?.schemas
  return (
    <>
      <Title text="Schemas" />
      {schemas === undefined && <Loading />}
      {schemas?.length === 0 && <Empty>There are no schemas yet.</Empty>}
      {schemas !== undefined && schemas.length > 0 && (
        <Table
          isMain
          label="Schemas"
          rows={schemas}
          keyOf={({ namespace, subject }) => `${namespace} ${subject}`}
          textOf={({ namespace, subject }) => `${namespace} ${subject}`}
          columns={[
            {
              head: 'Subject',
              by: ({ subject }) => subject,
              cell: ({ namespace, subject }) => (
                <>
                  <a href={linkTo('schemas', namespace, subject)}>{subject}</a>
                  <NamespaceTag namespace={namespace} />
                </>
              ),
            },
            { head: 'Format', by: ({ format }) => format },
            { head: 'Compatibility', by: ({ compatibility }) => compatibility },
            { head: 'Required', by: ({ isRequired }) => (isRequired ? 'yes' : 'no') },
            { head: 'Versions', by: ({ versions }) => versions.length },
          ]}
        />
      )}
    </>
  )
}

export function Schema({
  namespace,
  subject,
  version,
}: {
  namespace: string
  subject: string
  version: string | undefined
}) {
  const schemas = useInventory()?.schemas
  const summary = schemas?.find((each) => each.namespace === namespace && each.subject === subject)
  const [latest, ...older] = summary?.versions.toReversed() ?? []
  const number = version === undefined ? latest : Number(version)
  return (
    <>
      <Title
        text={subject}
        path={
          <>
            <a href={linkTo('schemas')}>Schemas</a>
            <NamespaceTag namespace={namespace} />
          </>
        }
      >
        {summary !== undefined && number !== undefined && (
          <Actions {...{ namespace, subject }} version={number} level={summary.compatibility} />
        )}
      </Title>
      {schemas === undefined ? <Loading /> : summary === undefined && <Missing noun="subject" />}
      {summary !== undefined && number !== undefined && (
        <>
          <dl>
            <Fact name="Compatibility">{summary.compatibility}</Fact>
            <Fact name="Values that do not fit">{summary.isRequired ? 'refused' : 'accepted'}</Fact>
          </dl>
          <Tabs
            at={['schemas', namespace, subject]}
            parts={[
              ['', `Version ${latest}`],
              ...older.map((each): [string, string] => [`${each}`, `Version ${each}`]),
            ]}
          />
          <Version key={number} namespace={namespace} subject={subject} version={number} />
        </>
      )}
    </>
  )
}

function Version({ namespace, subject, version }: { namespace: string; subject: string; version: number }) {
  const { value: found, failure } = useLoaded(subject, () =>
    post<SchemaVersion>('/v1/schema/get', { namespace, subject, version }),
  )
  if (found === undefined) return failure === '' ? <Loading /> : <Failure text={failure} />
  const links = found.references.map((each) => (
    <a key={each.name} href={linkTo('schemas', namespace, each.subject, `${each.version}`)}>
      {each.name}
    </a>
  ))
  return (
    <>
      <dl>
        <Fact name="Id">{found.id}</Fact>
        <Fact name="Format">{found.format}</Fact>
        <Fact name="References">{commaList(links)}</Fact>
      </dl>
      <pre>{indented(found.schema) ?? found.schema}</pre>
    </>
  )
}

const levels: readonly Compatibility[] = [
  'none',
  'backward',
  'backward-transitive',
  'forward',
  'forward-transitive',
  'full',
  'full-transitive',
]

function Actions({ version, level, ...ref }: { namespace: string; subject: string; version: number; level: string }) {
  const { subject } = ref
  const change = async (form: FormData) => {
    await post('/v1/schema/compatibility', { ...ref, level: textIn(form, 'level') })
    return `The compatibility of ${subject} is ${textIn(form, 'level')}.`
  }
  const remove = async () => {
    const deleted = await post<number[]>('/v1/schema/delete', { ...ref, options: { version } })
    goTo('schemas')
    return `Version ${deleted.join(', ')} of ${subject} was deleted.`
  }
  return (
    <>
      <Ask
        label="Compatibility…"
        title={`Compatibility of ${subject}`}
        verb="Save"
        needs={['/v1/schema/compatibility', ref]}
        act={change}
      >
        <Choice label="Level for new versions" name="level" options={levels} value={level} />
      </Ask>
      <Ask
        label="Delete this version…"
        title={`Delete version ${version} of ${subject}`}
        verb="Delete the version"
        needs={['/v1/schema/delete', ref]}
        isDanger
        act={remove}
      >
        <p>The subject no longer lists this version. Records that name its id can still be decoded.</p>
      </Ask>
    </>
  )
}
