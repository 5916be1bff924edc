/** `grapevine users`: the users of the protocols, for the whole mesh. */
import type { Command } from 'commander'
import { GrapevineError, type Quota, type Rights, type UserSummary, type Users } from '../../node/index.ts'
import { count, knownFolder } from '../argument.ts'
import { addPlaceOptions, type PlaceOptions, withPeer } from '../open.ts'
import { note, table, write, writeJson } from '../output.ts'
import { readPassword } from '../password.ts'

interface Options extends PlaceOptions, Partial<Rights> {
  password: boolean
  administrator?: boolean
  sqs?: boolean
  namespace: string
}

const sqs = 'keep the password itself on all peers, so that it also works as a secret key of SQS'

export function addUsers(program: Command): void {
  const users = program
    .command('users')
    .description('List, add and remove the users of AMQP and SQS, and set rights and quotas.')
  const verb = (name: string, description: string, isDefault = false) =>
    addPlaceOptions(users.command(name, { isDefault }).description(description), knownFolder)
  const forUser = (name: string, description: string) => verb(name, description).argument('<name>', 'of the user')
  const inNamespace = (name: string, description: string) =>
    forUser(name, description).option('--namespace <name>', 'the namespace, which AMQP calls vhost', '/')
  verb('list', 'List the users with their rights.', true).action(list)
  forUser('add', 'Add a user without rights. The password comes from the terminal or stdin.')
    .option('--administrator', 'the user may use the management API of RabbitMQ, for all namespaces')
    .option('--sqs', sqs)
    .option('--no-password', 'the user logs in with a certificate only')
    .action(add)
  forUser('remove', 'Remove a user, and close its connections on all peers.').action((name: string, options: Options) =>
    change(name, options, `removed user ${name}`, (all) => all.remove(name)),
  )
  forUser('password', 'Change the password of a user. It comes from the terminal or stdin.')
    .option('--sqs', sqs)
    .option('--no-sqs', 'keep only a hash of the password')
    .action(setPassword)
  inNamespace('set-rights', 'Replace the rights of a user in a namespace. A right that is left out matches no name.')
    .option('--configure <pattern>', 'queues and exchanges that the user may declare and delete')
    .option('--write <pattern>', 'queues and exchanges that the user may send to')
    .option('--read <pattern>', 'queues and exchanges that the user may receive from')
    .action(setRights)
  inNamespace('clear-rights', 'Take away all rights of a user in a namespace.').action(
    (name: string, options: Options) =>
      change(name, options, `${name} has no rights in ${options.namespace}`, (all) =>
        all.clearRights(name, options.namespace),
      ),
  )
  verb('quotas', 'List the limits of the namespaces.').action(listQuotas)
  verb('set-quota', 'Replace the limits of a namespace. A limit that is left out is removed.')
    .option('--namespace <name>', 'the namespace, which AMQP calls vhost', '/')
    .option('--max-queues <n>', 'the most queues that clients of protocols may have there', count)
    .option('--max-connections <n>', 'the most connections of AMQP, on all peers together', count)
    .action(setQuota)
}

async function listQuotas(options: Options): Promise<void> {
  const quotas = await withPeer(options, ({ peer }) => peer.users.quotas())
  if (options.json) return writeJson(quotas)
  const rows = Object.entries(quotas).map(([namespace, { maxQueues = '-', maxConnections = '-' }]) =>
    [namespace, maxQueues, maxConnections].map(String),
  )
  if (rows.length === 0) return note('no namespace has limits: set some with `grapevine users set-quota`')
  await write(table(['NAMESPACE', 'QUEUES', 'CONNECTIONS'], rows))
}

async function setQuota(options: Options & Quota): Promise<void> {
  const { namespace, maxQueues, maxConnections } = options
  await withPeer(options, ({ peer }) => peer.users.setQuota(namespace, { maxQueues, maxConnections }))
  if (options.json) await writeJson({ namespace, maxQueues, maxConnections })
  else note(`set the limits of ${namespace}`)
}

async function list(options: Options): Promise<void> {
  const users = await withPeer(options, ({ peer }) => peer.users.list())
  if (options.json) return writeJson(users)
  if (users.length === 0) return note('there are no users: add one with `grapevine users add NAME`')
  await write(table(['USER', 'LOGIN', 'NAMESPACE', 'CONFIGURE', 'WRITE', 'READ'], users.flatMap(rowsOf)))
}

function rowsOf(user: UserSummary): string[][] {
  const login = [
    user.hasPassword ? 'password' : 'certificate',
    user.sqs && 'sqs',
    user.administrator && 'administrator',
  ]
  const rights = user.rights.length > 0 ? user.rights : [{ namespace: '', configure: '', write: '', read: '' }]
  return rights.map(({ namespace, configure, write, read }) => [
    user.name,
    login.filter(Boolean).join(', '),
    ...[namespace, configure, write, read].map((text) => text || '-'),
  ])
}

async function add(name: string, options: Options): Promise<void> {
  const { administrator, sqs } = options
  const password = options.password ? await readPassword() : undefined
  const done = `added user ${name}: give it rights with \`grapevine users set-rights\``
  await change(name, options, done, (users) => users.add(name, { password, administrator, sqs }))
}

async function setPassword(name: string, options: Options): Promise<void> {
  const password = await readPassword()
  const done = `changed the password of ${name}`
  await change(name, options, done, (users) => users.setPassword(name, password, { sqs: options.sqs }))
}

async function setRights(name: string, options: Options): Promise<void> {
  const { namespace, configure, write, read } = options
  if ((configure ?? write ?? read) === undefined)
    throw new GrapevineError('InvalidOption', "give --configure, --write or --read; '.*' matches all names", {
      option: 'rights',
    })
  const done = `set the rights of ${name} in ${namespace}`
  await change(name, options, done, (users) => users.setRights(name, namespace, { configure, write, read }))
}

/** With `--json`, prints the user as it is afterwards. */
async function change(
  name: string,
  options: Options,
  done: string,
  act: (users: Users) => Promise<void>,
): Promise<void> {
  await withPeer(options, async ({ peer }) => {
    await act(peer.users)
    if (!options.json) return note(done)
    await writeJson((await peer.users.list()).find((user) => user.name === name) ?? { removed: name })
  })
}
