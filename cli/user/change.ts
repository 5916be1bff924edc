/** The verbs of `grapevine user` that change a user. */
import { checkNewName, checkNewNamespace } from '../../node/base/new-names.ts'
import { GrapevineError, type Peer, type Rights, type Users } from '../../node/index.ts'
import { type PlaceOptions, withPeer } from '../connect/open.ts'
import { readPassword } from '../input/password.ts'
import { note, writeJson } from '../output.ts'
import { existingUser } from './show.ts'

interface Options extends PlaceOptions, Partial<Rights> {
  password: boolean
  administrator?: boolean
  readOnly?: boolean
  sqs?: boolean
  namespace: string
}

export async function create(name: string, options: Options): Promise<void> {
  const { administrator, readOnly, sqs } = options
  checkNewName('name', name)
  const password = options.password ? await readPassword() : undefined
  const done = `created user ${name}${readOnly ? '' : ': grant permissions with `grapevine user set-permissions`'}`
  await change(name, options, done, (users) => users.add(name, { password, administrator, readOnly, sqs }))
}

export async function set(name: string, options: Options): Promise<void> {
  const { administrator, readOnly } = options
  if ((administrator ?? readOnly) === undefined || (administrator && readOnly)) {
    const sentence = 'give --administrator or --no-administrator, or --read-only or --no-read-only, but not both roles'
    throw new GrapevineError('InvalidOption', sentence, { option: 'administrator' })
  }
  const said = (has: boolean | undefined, role: string) =>
    has === undefined ? [] : `${has ? 'now' : 'no longer'} ${role}`
  const done = `${name} is ${[said(administrator, 'an administrator'), said(readOnly, 'read-only')].flat().join(' and ')}`
  await change(name, options, done, async (users) => {
    // In two steps, a refusal of the second would leave the user without a role.
    if (administrator === false && readOnly) return users.setRole(name, 'read-only')
    if (administrator !== undefined) await users.setAdministrator(name, administrator)
    if (readOnly !== undefined) await users.setReadOnly(name, readOnly)
  })
}

export async function remove(name: string, options: Options): Promise<void> {
  await withPeer(options, ({ peer }) => peer.users.remove(name))
  if (options.json) await writeJson({ deleted: name })
  else note(`deleted user ${name}`)
}

export async function setPassword(name: string, options: Options): Promise<void> {
  const password = await readPassword()
  const done = `changed the password of ${name}`
  await change(name, options, done, (users) => users.setPassword(name, password, { sqs: options.sqs }))
}

export async function setPermissions(name: string, options: Options): Promise<void> {
  const { namespace, configure, write, read } = options
  if ((configure ?? write ?? read) === undefined)
    throw new GrapevineError('InvalidOption', "give --configure, --write or --read; '.*' matches all names", {
      option: 'rights',
    })
  const done = `set the permissions of ${name} in namespace ${namespace}`
  await change(name, options, done, async (users, peer) => {
    await checkNewNamespace(peer, namespace)
    await users.setRights(name, namespace, { configure, write, read })
  })
}

export function clearPermissions(name: string, options: Options): Promise<void> {
  const done = `cleared the permissions of ${name} in namespace ${options.namespace}`
  return change(name, options, done, (users) => users.clearRights(name, options.namespace))
}

/** Runs `act`, then prints the sentence `done`, or with `--json` the changed user. */
async function change(
  name: string,
  options: Options,
  done: string,
  act: (users: Users, peer: Peer) => Promise<void>,
): Promise<void> {
  await withPeer(options, async ({ peer }) => {
    await act(peer.users, peer)
    if (options.json) await writeJson(await existingUser(peer.users, name))
    else note(done)
  })
}
