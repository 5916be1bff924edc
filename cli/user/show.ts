/** `grapevine user list` and `grapevine user show`. */
import type { UserSummary, Users } from '../../node/index.ts'
import { type PlaceOptions, withPeer } from '../connect/open.ts'
import { notFound } from '../noun/existing.ts'
import { note, table, write, writeJson } from '../output.ts'

export async function list(options: PlaceOptions): Promise<void> {
  const users = await withPeer(options, ({ peer }) => peer.users.list())
  if (options.json) return writeJson(users)
  if (users.length === 0) return note('there are no users: create one with `grapevine user create NAME`')
  await write(tableOf(users))
}

export async function show(name: string, options: PlaceOptions): Promise<void> {
  const user = await withPeer(options, ({ peer }) => existingUser(peer.users, name))
  await (options.json ? writeJson(user) : write(tableOf([user])))
}

/** Throws `InvalidOption` if the user does not exist. */
export async function existingUser(users: Users, name: string): Promise<UserSummary> {
  const found = (await users.list()).find((user) => user.name === name)
  if (found === undefined) throw notFound('user', name)
  return found
}

function tableOf(users: readonly UserSummary[]): string {
  return table(['USER', 'LOGIN', 'NAMESPACE', 'CONFIGURE', 'WRITE', 'READ'], users.flatMap(rowsOf))
}

function rowsOf(user: UserSummary): string[][] {
  const login = [
    user.hasPassword ? 'password' : 'certificate',
    user.sqs && 'sqs',
    user.administrator && 'administrator',
    user.readOnly && 'read-only',
  ]
  const rights = user.rights.length > 0 ? user.rights : [{ namespace: '', configure: '', write: '', read: '' }]
  return rights.map(({ namespace, configure, write, read }) => [
    user.name,
    login.filter(Boolean).join(', '),
    ...[namespace, configure, write, read].map((text) => text || '-'),
  ])
}
