/** Lists the schemas of all namespaces, and shows the versions of one subject. */
import { useEffect, useState } from 'preact/hooks'
import type { SchemaVersion } from '../../base/types.ts'
import { linkTo } from './address.ts'
import { post } from './api.ts'
import { commaList, Empty, Fact, Failure, Loading, NamespaceTag, Tabs, Title } from './parts.tsx'
import { pretty } from './records.tsx'
import { useInventory } from './state.ts'
import { Table } from './table.tsx'
import { messageOf } from './text.ts'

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
      />
      {schemas === undefined ? <Loading /> : summary === undefined && <Empty>This subject does not exist.</Empty>}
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
  const [found, setFound] = useState<SchemaVersion | string>()
  useEffect(() => {
    post<SchemaVersion>('/v1/schema/get', { namespace, subject, version }).then(setFound, (error) =>
      setFound(messageOf(error)),
    )
  }, [namespace, subject, version])
  if (found === undefined) return <Loading />
  if (typeof found === 'string') return <Failure text={found} />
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
      <pre>{pretty({ value: found.schema, encoding: 'text', isDecoded: true })}</pre>
    </>
  )
}
