/** The console pages for namespaces. One page lists all namespaces, and the other shows a namespace and its quota. */
import type { NamespaceSummary, Quota } from '../../base/types.ts'
import { goTo, linkTo } from './address.ts'
import { post } from './api.ts'
import { Ask, NumberField, newNameIn, numberIn, SettingsForm, textIn } from './forms.tsx'
import { commaList, Empty, Fact, Loading, Title } from './parts.tsx'
import { Permissions } from './permissions.tsx'
import { useExchanges, useLogs, usePolled, useQueues } from './state.ts'
import { splitName } from './stored-name.ts'
import { Table } from './table.tsx'
import { count, many } from './text.ts'
import { useTopics } from './topics.tsx'
import { useUsers } from './users.tsx'

export const useNamespaces = () => usePolled<NamespaceSummary[]>('/v1/namespaces', 4_000)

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
  const grants = (useUsers() ?? []).flatMap((user) =>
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
      {namespaces !== undefined && namespace === undefined && <Empty>This namespace does not exist.</Empty>}
      {namespace !== undefined && (
        <>
          <Contents {...namespace} />
          <h2>Quota</h2>
          <SettingsForm act={save}>
            <QuotaFields {...namespace.quota} />
            <p class="soft wide">
              The quota applies to the clients of all protocols on all peers together. Existing queues and connections
              remain.
            </p>
          </SettingsForm>
          <h2>Permissions</h2>
          {grants.length === 0 && (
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
  const stored = { topics: useTopics(), queues: useQueues(), exchanges: useExchanges(), logs: useLogs()?.logs }
  const listOf = (view: keyof typeof stored) => {
    const own = (stored[view] ?? []).filter(({ name }) => splitName(name).namespace === namespace.name)
    const links = namespace[view].slice(0, listedMax).map((name) => {
      const found = own.find((each) => splitName(each.name).name === name)
      return found === undefined ? (
        name
      ) : (
        <a key={name} href={linkTo(view, found.name)}>
          {name}
        </a>
      )
    })
    const more = namespace[view].length - links.length
    return commaList(more > 0 ? [...links, `and ${count(more)} more`] : links)
  }
  return (
    <dl>
      <Fact name="Topics">{listOf('topics')}</Fact>
      <Fact name="Queues">{listOf('queues')}</Fact>
      <Fact name="Exchanges">{listOf('exchanges')}</Fact>
      <Fact name="Logs">{listOf('logs')}</Fact>
      <Fact name="Policies">{commaList(namespace.policies)}</Fact>
    </dl>
  )
}

function QuotaFields({ maxQueues, maxConnections }: Quota) {
  return (
    <>
      <NumberField label="Maximum queues" name="queues" value={maxQueues} empty="no limit" />
      <NumberField label="Maximum AMQP connections" name="connections" value={maxConnections} empty="no limit" />
    </>
  )
}

function quotaIn(form: FormData) {
  return { maxQueues: numberIn(form, 'queues'), maxConnections: numberIn(form, 'connections') }
}

function Create({ existing }: { existing: NamespaceSummary[] | undefined }) {
  const create = async (form: FormData) => {
    const name = newNameIn(form, existing)
    const { maxQueues, maxConnections } = quotaIn(form)
    await post('/v1/namespace/create', {
      name,
      maxQueues: maxQueues ?? undefined,
      maxConnections: maxConnections ?? undefined,
    })
    goTo('namespaces', name)
    return `The namespace ${name} was created.`
  }
  return (
    <Ask label="New namespace…" title="New namespace" verb="Create" act={create}>
      <label>
        Name <input name="name" required />
      </label>
      <QuotaFields />
    </Ask>
  )
}

function Delete({ name, topics, queues, exchanges, logs, policies }: NamespaceSummary) {
  const kinds = [
    [topics, 'topic'],
    [queues, 'queue'],
    [exchanges, 'exchange'],
    [logs, 'log'],
    [policies, 'policy', 'policies'],
  ] as const
  const contents = kinds.flatMap(([names, one, several]) =>
    names.length > 0 ? [many(names.length, one, several)] : [],
  )
  const remove = async (form: FormData) => {
    const force = contents.length > 0
    if (force && textIn(form, 'confirm') !== name) throw new Error(`Type ${name} to confirm the deletion.`)
    await post('/v1/namespace/delete', { name, force })
    goTo('namespaces')
    return `The namespace ${name} was deleted.`
  }
  return (
    <Ask label="Delete this namespace…" title={`Delete ${name}`} verb="Delete the namespace" isDanger act={remove}>
      <p>
        This permanently deletes the namespace on all peers
        {contents.length > 0 && `, including ${contents.join(', ')} and all of their records`}. It also clears all
        permissions in the namespace.
      </p>
      {contents.length > 0 && (
        <label>
          Type the name of the namespace to confirm <input name="confirm" required autocomplete="off" />
        </label>
      )}
    </Ask>
  )
}
