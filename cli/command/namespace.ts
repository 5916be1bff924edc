import { checkNewName } from '../../node/base/new-names.ts'
import type { NamespaceSummary } from '../../node/index.ts'
import { type PlaceOptions, withPeer } from '../connect/open.ts'
import { mayDelete } from '../input/confirm.ts'
import { noteCreated, reportDeleted, requireSameSettings } from '../noun/existing.ts'
import type { Noun } from '../noun/noun.ts'
import { type Limit, limitsOf } from '../options/keeping.ts'
import { addQuotaOptions, type QuotaOptions, quotaIn, quotaRows } from '../options/quota.ts'
import { table, write, writeJson } from '../output.ts'

const contents = ['topics', 'queues', 'exchanges', 'logs', 'policies', 'users', 'schemas'] as const

export const namespace: Noun = {
  name: 'namespace',
  description:
    'Manage namespaces, which keep the names of different applications apart. AMQP calls a namespace a vhost, and SQS calls it an account.',
  verbs: {
    list: {
      description:
        'List the namespaces with their quotas. A namespace also exists as soon as something is stored in it, so the list can include namespaces that you never created.',
      define: (command) => command.action(list),
    },
    show: {
      description: 'Show the quota and the contents of a namespace.',
      define: (command) => command.argument('<namespace>').action(show),
    },
    create: {
      description:
        'Create a namespace, which then exists even while it is empty. Fails if the namespace exists with other limits than the given ones.',
      define: (command) => addQuotaOptions(command.argument('<name>', 'the name of the new namespace')).action(create),
    },
    set: {
      description:
        'Change the quota of a namespace. The value `none` removes a limit, and limits that are left out stay as they are.',
      define: (command) => addQuotaOptions(command.argument('<namespace>'), { takesNone: true }).action(set),
    },
    delete: {
      description:
        'Delete a namespace and its contents on all peers. This deletes its topics, queues, exchanges, logs, policies, schemas, retained values, sessions, schedules and quota, and all permissions in it. The default namespace `/` cannot be deleted.',
      define: (command) =>
        command
          .argument('<namespace>')
          .option('--yes', 'do not ask for confirmation, even if the namespace has contents')
          .action(remove),
    },
  },
}

async function list(options: PlaceOptions): Promise<void> {
  const namespaces = await withPeer(options, ({ peer }) => peer.namespaces.list())
  if (options.json) return writeJson(namespaces)
  const rows = namespaces.map((each) => {
    const { maxQueues = '-', maxConnections = '-' } = each.quota
    return [each.name, ...countsOf(each).map(([, count]) => count ?? '?'), maxQueues, maxConnections].map(String)
  })
  const headings = ['NAMESPACE', ...[...contents, 'retained'].map((kind) => kind.toUpperCase())]
  await write(table([...headings, 'MAX QUEUES', 'MAX CONNECTIONS'], rows))
}

/** A count is undefined if it is unknown. */
function countsOf(summary: NamespaceSummary): [kind: string, count: number | undefined][] {
  const lists = contents.map((kind): [string, number | undefined] => [kind, summary[kind]?.length])
  return [...lists, ['retained values', summary.retained]]
}

async function show(name: string, options: PlaceOptions): Promise<void> {
  await print(await withPeer(options, ({ peer }) => peer.namespaces.get(name)), options)
}

async function create(name: string, options: PlaceOptions & QuotaOptions<number>): Promise<void> {
  const quota = quotaIn(options)
  await withPeer(options, async ({ peer }) => {
    const existing = (await peer.namespaces.list()).find((each) => each.name === name)
    if (existing === undefined) checkNewName('namespace', name)
    else requireSameSettings('namespace', name, quota, existing.quota)
    const created = await peer.namespaces.create(name, quota)
    if (options.json) await writeJson(created)
    else noteCreated('namespace', name, existing === undefined)
  })
}

async function set(name: string, options: PlaceOptions & QuotaOptions<Limit>): Promise<void> {
  const change = limitsOf(quotaIn(options))
  await print(await withPeer(options, ({ peer }) => peer.namespaces.configure(name, change)), options)
}

async function remove(name: string, options: PlaceOptions & { yes?: boolean }): Promise<void> {
  await withPeer(options, async ({ peer }, stop) => {
    const summary = await peer.namespaces.get(name)
    const counts = countsOf(summary).flatMap(([kind, count]) => (count === 0 ? [] : `${kind}: ${count ?? 'unknown'}`))
    // The peer refuses to delete the default namespace, so there is nothing to confirm.
    const reasons = counts.length === 0 || name === '/' ? [] : [`namespace ${name} is not empty (${counts.join(', ')})`]
    if (!(await mayDelete({ reasons, yes: options.yes, stop }))) return
    await peer.namespaces.delete(name, { force: options.yes === true || reasons.length > 0 })
    await reportDeleted('namespace', name, options.json)
  })
}

function print(summary: NamespaceSummary, { json }: PlaceOptions): Promise<void> {
  if (json) return writeJson(summary)
  const lists = contents.map((kind) => [kind, (summary[kind]?.join(', ') ?? 'unknown') || '-'])
  const rows = [...quotaRows(summary.quota), ...lists, ['retained values', String(summary.retained ?? 'unknown')]]
  return write(table(['NAMESPACE', summary.name], rows))
}
