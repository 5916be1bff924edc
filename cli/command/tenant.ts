import type { Command } from 'commander'
import type { TenantSummary } from '../../node/index.ts'
import { type PlaceOptions, withPeer } from '../connect/open.ts'
import { mayDelete } from '../input/confirm.ts'
import { noteCreated, reportDeleted, requireSameSettings } from '../noun/existing.ts'
import type { Noun } from '../noun/noun.ts'
import { each } from '../options/argument.ts'
import { type Limit, limitsOf } from '../options/keeping.ts'
import { addQuotaOptions, type QuotaOptions, quotaIn, quotaRows } from '../options/quota.ts'
import { countOf, table, write, writeJson } from '../output.ts'

type TenantOptions<T> = PlaceOptions & QuotaOptions<T> & { administrator?: string[] | false }

export const tenant: Noun = {
  name: 'tenant',
  description:
    'Manage tenants. A tenant is a group of namespaces with its own administrators and quota: the namespace acme/orders belongs to the tenant acme.',
  verbs: {
    list: { description: 'List the tenants.', define: (command) => command.action(list) },
    show: {
      description: 'Show the administrators, the quota and the namespaces of a tenant.',
      define: (command) => command.argument('<tenant>').action(show),
    },
    create: {
      description: 'Create a tenant. Fails if the tenant exists with other settings than the given ones.',
      define: (command) =>
        addQuotaOptions(withAdministrators(command.argument('<name>', 'the name of the new tenant'))).action(create),
    },
    set: {
      description:
        'Change the administrators or the quota of a tenant. The value `none` removes a limit, and settings that are left out stay as they are.',
      define: (command) =>
        addQuotaOptions(withAdministrators(command.argument('<tenant>')), { takesNone: true })
          .option('--no-administrator', 'remove all administrators of the tenant')
          .action(set),
    },
    delete: {
      description: 'Delete a tenant and all its namespaces with their contents, on all peers.',
      define: (command) =>
        command
          .argument('<tenant>')
          .option('--yes', 'do not ask for confirmation, even if the tenant has namespaces')
          .action(remove),
    },
  },
}

function withAdministrators(command: Command): Command {
  const description = 'a user who administers the tenant (repeatable). The given users replace the earlier ones'
  return command.option('--administrator <user>', description, (name, before?: string[] | false) =>
    each(name, before || []),
  )
}

async function list(options: PlaceOptions): Promise<void> {
  const tenants = await withPeer(options, ({ peer }) => peer.tenants.list())
  if (options.json) return writeJson(tenants)
  const rows = tenants.map((its) => [its.name, String(its.namespaces.length), its.administrators.join(', ') || '-'])
  await write(table(['TENANT', 'NAMESPACES', 'ADMINISTRATORS'], rows))
}

async function show(name: string, options: PlaceOptions): Promise<void> {
  await print(await withPeer(options, ({ peer }) => peer.tenants.get(name)), options)
}

async function create(name: string, options: TenantOptions<number>): Promise<void> {
  const administrators = options.administrator ? [...new Set(options.administrator)].sort() : undefined
  await withPeer(options, async ({ peer }) => {
    const existing = (await peer.tenants.list()).find((its) => its.name === name)
    if (existing !== undefined) {
      const has = { ...existing.quota, administrators: existing.administrators.join(', ') || undefined }
      requireSameSettings('tenant', name, { ...quotaIn(options), administrators: administrators?.join(', ') }, has)
    }
    const created = await peer.tenants.create(name, { ...quotaIn(options), administrators })
    if (options.json) await writeJson(created)
    else noteCreated('tenant', name, existing === undefined)
  })
}

async function set(name: string, options: TenantOptions<Limit>): Promise<void> {
  const administrators = options.administrator === false ? [] : options.administrator
  const change = { ...limitsOf(quotaIn(options)), administrators }
  await print(await withPeer(options, ({ peer }) => peer.tenants.configure(name, change)), options)
}

async function remove(name: string, options: PlaceOptions & { yes?: boolean }): Promise<void> {
  await withPeer(options, async ({ peer }, stop) => {
    const { length } = (await peer.tenants.get(name)).namespaces
    // The peer refuses to delete the default tenant, so there is nothing to confirm.
    const reasons = length === 0 || name === 'public' ? [] : [`tenant ${name} has ${countOf(length, 'namespace')}`]
    if (!(await mayDelete({ reasons, yes: options.yes, stop }))) return
    await peer.tenants.delete(name, { force: options.yes === true || reasons.length > 0 })
    await reportDeleted('tenant', name, options.json)
  })
}

function print(summary: TenantSummary, { json }: PlaceOptions): Promise<void> {
  if (json) return writeJson(summary)
  const lists = (['administrators', 'namespaces'] as const).map((kind) => [kind, summary[kind].join(', ') || '-'])
  return write(table(['TENANT', summary.name], [...quotaRows(summary.quota), ...lists]))
}
