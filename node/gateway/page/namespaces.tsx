/** The console pages for namespaces. One page lists all namespaces, and the other shows a namespace and its quota. */
import { useState } from 'preact/hooks'
import type { NamespaceSummary, Quota } from '../../base/types.ts'
import { goTo, linkTo } from './address.ts'
import { post } from './api.ts'
import { Ask, NumberField, newNameIn, numberIn, SettingsForm, textIn, useNamespaces } from './forms.tsx'
import { isAdministrator, me } from './me.ts'
import { commaList, Empty, Fact, Loading, Missing, Title } from './parts.tsx'
import { Permissions } from './permissions.tsx'
import { useExchanges, useInventory, useLogs } from './state.ts'
import { splitName } from './stored-name.ts'
import { known, Table } from './table.tsx'
import { allOf, count, many } from './text.ts'
import { useTopics } from './topics.tsx'
import { useUsers } from './users.tsx'

/** The page for a namespace shows at most this many topics. The same limit applies to queues, exchanges and logs. */
const listedMax = 30

export function Namespaces() {
  const namespaces = useNamespaces()
  const limit = (value: number | undefined) => (value === undefined ? 'no limit' : count(value))
  return (
    <>
      <Title text="Namespaces">
        <Create existing={namespaces} />
      </Title>
      <p class="soft">
        A namespace separates the names of one application from those of others. It is a vhost in AMQP and an account in
        SQS.
      </p>
      {namespaces === undefined ? (
        <Loading />
      ) : (
        <Table
          isMain
          label="Namespaces"
          rows={namespaces}
          keyOf={({ name }) => name}
          textOf={({ name }) => name}
          columns={[
            {
              head: 'Namespace',
              by: ({ name }) => name,
              cell: ({ name }) => <a href={linkTo('namespaces', name)}>{name === '/' ? '/ (default)' : name}</a>,
            },
            { head: 'Topics', by: ({ topics }) => topics.length },
            { head: 'Queues', by: ({ queues }) => queues.length },
            { head: 'Exchanges', by: ({ exchanges }) => exchanges.length },
            { head: 'Logs', by: ({ logs }) => logs.length },
            { head: 'Users', by: ({ users }) => users.length },
            { head: 'Queue quota', by: ({ quota }) => quota.maxQueues, cell: ({ quota }) => limit(quota.maxQueues) },
            {
              head: 'Connection quota',
              by: ({ quota }) => quota.maxConnections,
              cell: ({ quota }) => limit(quota.maxConnections),
            },
          ]}
        />
      )}
    </>
  )
}

export function Namespace({ name }: { name: string }) {
  const namespaces = useNamespaces()
  const namespace = namespaces?.find((each) => each.name === name)
  const { user: own = '', rights = [] } = me.value ?? {}
  const users = useUsers()
  const grants = (users ?? [{ name: own, rights }]).flatMap((user) =>
    user.rights.flatMap((rights) => (rights.namespace === name ? [{ ...rights, user: user.name }] : [])),
  )
  const save = async (form: FormData) => {
    await post('/v1/namespace/configure', { name, ...quotaIn(form) })
    return `The quota of ${name} was changed.`
  }
  return (
    <>
      <Title text={name} path={<a href={linkTo('namespaces')}>Namespaces</a>}>
        {namespace !== undefined && name !== '/' && <Delete {...namespace} />}
      </Title>
      {namespaces === undefined && <Loading />}
      {namespaces !== undefined && namespace === undefined && <Missing noun="namespace" />}
      {namespace !== undefined && (
        <>
          <Contents {...namespace} />
          <h2>Quota</h2>
          <SettingsForm needs={isAdministrator()} act={save}>
            <QuotaFields {...namespace.quota} />
            <p class="soft wide">
              The quota applies to the clients of all protocols on all peers together. Existing queues and connections
              remain.
            </p>
          </SettingsForm>
          <h2>Permissions</h2>
          {!isAdministrator() && <Empty>Only an administrator sees the permissions of other users.</Empty>}
          {users !== undefined && grants.length === 0 && (
            <Empty>
              No <a href={linkTo('users')}>user</a> has permissions in this namespace.
            </Empty>
          )}
          <Permissions by="user" grants={grants} />
        </>
      )}
    </>
  )
}

function Contents(namespace: NamespaceSummary) {
  const [limit, setLimit] = useState(listedMax)
  const queues = useInventory()?.queues.map(({ storedName }) => ({ name: storedName }))
  const stored = { topics: useTopics(), queues, exchanges: useExchanges(), logs: useLogs()?.logs }
  const listOf = (view: keyof typeof stored) => {
    const own = (stored[view] ?? []).filter(({ name }) => splitName(name).namespace === namespace.name)
    const byName = new Map(own.map((each) => [splitName(each.name).name, each]))
    const links = namespace[view].slice(0, limit).map((name) => {
      const found = byName.get(name)
      return found === undefined ? (
        name
      ) : (
        <a key={name} href={linkTo(view, found.name)}>
          {name}
        </a>
      )
    })
    const more = namespace[view].length - links.length
    const rest = (
      <button type="button" class="link" onClick={() => setLimit(Number.POSITIVE_INFINITY)}>
        and {count(more)} more
      </button>
    )
    return commaList(more > 0 ? [...links, rest] : links)
  }
  return (
    <dl>
      <Fact name="Topics">{listOf('topics')}</Fact>
      <Fact name="Queues">{listOf('queues')}</Fact>
      <Fact name="Exchanges">{listOf('exchanges')}</Fact>
      <Fact name="Logs">{listOf('logs')}</Fact>
      <Fact name="Schemas">{commaList(namespace.schemas ?? ['unknown'])}</Fact>
      <Fact name="Retained messages">{known(namespace.retained)}</Fact>
      <Fact name="Policies">{commaList(namespace.policies)}</Fact>
    </dl>
  )
}

const MiB = 1_048_576

function QuotaFields({ maxQueues, maxConnections, maxStorageBytes, maxBytesPerSecond }: Quota) {
  return (
    <>
      <NumberField label="Maximum queues" name="queues" value={maxQueues} empty="no limit" />
      <NumberField label="Maximum connections" name="connections" value={maxConnections} empty="no limit" />
      <NumberField label="Maximum storage in MiB" name="storage" value={maxStorageBytes} unit={MiB} empty="no limit" />
      <NumberField
        label="Maximum rate in MiB per second"
        name="rate"
        value={maxBytesPerSecond}
        unit={MiB}
        empty="no limit"
      />
    </>
  )
}

function quotaIn(form: FormData) {
  return {
    maxQueues: numberIn(form, 'queues'),
    maxConnections: numberIn(form, 'connections'),
    maxStorageBytes: numberIn(form, 'storage', MiB),
    maxBytesPerSecond: numberIn(form, 'rate', MiB),
  }
}

function Create({ existing }: { existing: NamespaceSummary[] | undefined }) {
  const create = async (form: FormData) => {
    const name = newNameIn(form, existing)
    const limits = Object.entries(quotaIn(form)).filter(([, limit]) => limit !== null)
    await post('/v1/namespace/create', { name, ...Object.fromEntries(limits) })
    goTo('namespaces', name)
    return `The namespace ${name} was created.`
  }
  return (
    <Ask needs={isAdministrator()} label="New namespace…" title="New namespace" verb="Create" act={create}>
      <label>
        Name <input name="name" required />
      </label>
      <QuotaFields />
    </Ask>
  )
}

function Delete({ name, topics, queues, exchanges, logs, policies, schemas = [], retained }: NamespaceSummary) {
  const kinds = [
    [topics, 'topic'],
    [queues, 'queue'],
    [exchanges, 'exchange'],
    [logs, 'log'],
    [policies, 'policy', 'policies'],
    [schemas, 'schema'],
  ] as const
  const contents = kinds.flatMap(([names, one, several]) =>
    names.length > 0 ? [many(names.length, one, several)] : [],
  )
  if (retained !== 0) contents.push(allOf(retained, 'retained message'))
  const remove = async (form: FormData) => {
    if (textIn(form, 'confirm') !== name) throw new Error(`Type ${name} to confirm the deletion.`)
    await post('/v1/namespace/delete', { name, force: true })
    goTo('namespaces')
    return `The namespace ${name} was deleted.`
  }
  return (
    <Ask
      needs={isAdministrator()}
      label="Delete this namespace…"
      title={`Delete ${name}`}
      verb="Delete the namespace"
      isDanger
      act={remove}
    >
      <p>
        This permanently deletes the namespace on all peers
        {contents.length > 0 && `, including ${contents.join(', ')} and all of their records`}. It also ends the
        namespace's sessions and schedules, and clears all permissions in it.
      </p>
      <label>
        Type the name of the namespace to confirm <input name="confirm" required autocomplete="off" />
      </label>
    </Ask>
  )
}
