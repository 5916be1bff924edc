/** The management API's routes for users, with their permissions, topic permissions and limits. */
import { z } from 'zod'
import { permission, topicPermission, user as userBody } from './definitions.ts'
import { permissionsOf, problemOfRoutes, topicPermissionsOf, userLimits, usersOf } from './parameters.ts'
import { type Add, type Asked, badRequest, orNotFound, type Router } from './router.ts'
import { hashOf } from './users.ts'
import { limitBody } from './vhost-routes.ts'

export function addUserRoutes({ administrator: add }: Router): void {
  add('GET /users', ({ broker }) => usersOf(broker))
  add('GET /users/without-permissions', ({ broker }) =>
    usersOf(broker).filter(({ name }) => broker.users.accounts.find(name)?.namespaces.length === 0),
  )
  add('GET /users/:user', userOf)
  add('PUT /users/:user', putUser)
  add('DELETE /users/:user', (asked) => asked.broker.users.remove(userOf(asked).name))
  add('POST /users/bulk-delete', async ({ broker: { users }, body }) => {
    for (const name of z.object({ users: z.array(z.string()) }).parse(body).users)
      if (users.accounts.find(name) !== undefined) await users.remove(name)
  })
  addPermissions(add)
  addTopicPermissions(add)
  add('GET /user-limits/:user?', ({ broker, params }) =>
    usersOf(broker)
      .filter(({ name, limits }) => name === (params.user ?? name) && Object.keys(limits).length > 0)
      .map(({ name, limits }) => ({ user: name, value: limits })),
  )
  const setLimit = (asked: Asked, max?: number) =>
    asked.broker.parameters.set('userLimit', [userOf(asked).name, z.enum(userLimits).parse(asked.params.name)], max)
  add('PUT /user-limits/:user/:name', (asked) => setLimit(asked, limitBody.parse(asked.body)))
  add('DELETE /user-limits/:user/:name', (asked) => setLimit(asked))
}

function userOf({ broker, params }: Asked): { name: string } {
  return orNotFound(usersOf(broker).find(({ name }) => name === params.user))
}

async function putUser({ broker: { users, parameters }, params: { user: name }, body, reply }: Asked): Promise<void> {
  const user = userBody.parse({ ...Object(body), name })
  const { password, tags } = user
  const [hash, administrator] = [hashOf(user), tags.includes('administrator')]
  if (user.password_hash !== '' && hash === undefined)
    throw badRequest('password_hash is not a salted SHA-256 or SHA-512 hash in base64')
  if (users.accounts.find(name) === undefined) {
    await (password ? users.add(name, { password, administrator }) : users.addHashed(name, administrator, hash))
    reply.code(201)
  } else {
    if (password) await users.setPassword(name, password)
    else if ('password_hash' in Object(body)) await users.setPasswordHash(name, hash)
    await users.setAdministrator(name, administrator)
    if (tags.join() !== 'monitoring') await users.setReadOnly(name, false)
  }
  await parameters.set('userTags', [name], tags)
}

function named<T extends { user: string; vhost: string }>(all: readonly T[], { params }: Asked): T[] {
  return all.filter(({ user, vhost }) => user === (params.user ?? user) && vhost === (params.vhost ?? vhost))
}

function addPermissions(add: Add): void {
  const list = (asked: Asked) => named(permissionsOf(asked.broker), asked)
  for (const owner of ['', 'users/:user/', 'vhosts/:vhost/']) add(`GET /${owner}permissions`, list)
  add('GET /permissions/:vhost/:user', (asked) => orNotFound(list(asked)[0]))
  add('PUT /permissions/:vhost/:user', (asked) => {
    const { user, configure, write, read } = permission.parse({ ...Object(asked.body), ...asked.params })
    if (list(asked).length === 0) asked.reply.code(201)
    return asked.broker.users.setRights(user, asked.params.vhost, { configure, write, read })
  })
  add('DELETE /permissions/:vhost/:user', (asked) => {
    const { user, vhost } = orNotFound(list(asked)[0])
    return asked.broker.users.clearRights(user, vhost)
  })
}

function addTopicPermissions(add: Add): void {
  const list = (asked: Asked) =>
    named(topicPermissionsOf(asked.broker), asked).filter(
      ({ exchange }) => exchange === (asked.params.name ?? exchange),
    )
  const some = (asked: Asked) => orNotFound(list(asked)[0] && list(asked))
  for (const owner of ['', 'users/:user/', 'vhosts/:vhost/']) add(`GET /${owner}topic-permissions`, list)
  add('GET /topic-permissions/:vhost/:user', some)
  add('PUT /topic-permissions/:vhost/:user', (asked) => {
    const { vhost } = asked.params
    const { user, exchange, write, read } = topicPermission.parse({ ...Object(asked.body), user: userOf(asked).name })
    const problem = problemOfRoutes({ user, vhost, exchange, write, read })
    if (problem !== undefined) throw badRequest(problem)
    if (list(asked).length === 0) asked.reply.code(201)
    return asked.broker.parameters.set('userRoutes', [user, vhost, exchange], { write, read })
  })
  add('DELETE /topic-permissions/:vhost/:user/:name?', async (asked) => {
    for (const { user, vhost, exchange } of some(asked))
      await asked.broker.parameters.set('userRoutes', [user, vhost, exchange])
  })
}
