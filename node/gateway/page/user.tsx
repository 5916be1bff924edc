/** The web console's page for one user. An administrator manages the user's password, role and permissions here. */

import type { UserSummary } from '../../base/types.ts'
import { goTo, linkTo } from './address.ts'
import { post } from './api.ts'
import { Ask, Choice, textIn, useNamespaces } from './forms.tsx'
import { isAdministrator, me } from './me.ts'
import { Empty, Fact, Loading, Missing, Title } from './parts.tsx'
import { type Grant, PermissionFields, Permissions, setPermissions } from './permissions.tsx'
import { loginOf, roleOf, SqsCheck, useUsers } from './users.tsx'

export function User({ name }: { name: string }) {
  const users = useUsers()
  const user = users?.find((each) => each.name === name)
  return (
    <>
      <Title text={name} path={<a href={linkTo('users')}>Users</a>}>
        {user !== undefined && (
          <>
            <Password {...user} />
            <Role {...user} />
            <Delete {...user} />
          </>
        )}
      </Title>
      {users === undefined && <Loading />}
      {users !== undefined && user === undefined && <Missing noun="user" />}
      {user !== undefined && (
        <>
          <dl>
            <Fact name="Logs in with">{loginOf(user)}</Fact>
            <Fact name="Role">{roleOf(user)}</Fact>
          </dl>
          <h2>Permissions</h2>
          {user.rights.length === 0 && <Empty>This user has no permissions, and so cannot use any namespace.</Empty>}
          <Permissions by="namespace" grants={user.rights.map((rights): Grant => ({ ...rights, user: name }))} />
          {!user.readOnly && <AddPermissions {...user} />}
        </>
      )}
    </>
  )
}

function AddPermissions({ name, rights }: UserSummary) {
  const free = (useNamespaces() ?? []).filter((each) => !rights.some(({ namespace }) => namespace === each.name))
  const add = (form: FormData) => setPermissions(name, textIn(form, 'namespace'), form)
  return (
    <Ask
      needs={isAdministrator()}
      label="Add permissions…"
      title={`Permissions of ${name}`}
      verb="Save"
      isDisabled={free.length === 0}
      act={add}
    >
      <label>
        Namespace
        <select name="namespace">
          {free.map((each) => (
            <option key={each.name} value={each.name}>
              {each.name}
            </option>
          ))}
        </select>
      </label>
      <PermissionFields configure=".*" write=".*" read=".*" />
    </Ask>
  )
}

function Password({ name, sqs }: UserSummary) {
  const change = async (form: FormData) => {
    await post('/v1/users/password', { name, password: textIn(form, 'password'), sqs: form.has('sqs') })
    return `The password of ${name} was changed.`
  }
  return (
    <Ask needs={isAdministrator()} label="Change the password…" title={`Password of ${name}`} verb="Save" act={change}>
      <label>
        New password <input name="password" type="password" required autocomplete="new-password" />
      </label>
      <SqsCheck isOn={sqs} />
      <p class="soft">Open connections are not closed.</p>
    </Ask>
  )
}

const roles = [
  ['none', 'None: only its permissions apply'],
  ['read-only', 'Read-only: sees the state of the cluster, but no messages'],
  ['administrator', 'Administrator: manages all namespaces and users'],
] as const

function Role(user: UserSummary) {
  const { name } = user
  const change = async (form: FormData) => {
    const role = textIn(form, 'role')
    await post('/v1/users/set-role', { name, role })
    return `The role of ${name} is now: ${role}.`
  }
  return (
    <Ask label="Change the role…" title={`Role of ${name}`} verb="Save" needs={isAdministrator()} act={change}>
      <Choice label="Role" name="role" options={roles} value={roleOf(user)} />
    </Ask>
  )
}

function Delete({ name }: UserSummary) {
  const remove = async () => {
    await post('/v1/users/remove', { name })
    goTo('users')
    return `The user ${name} was deleted.`
  }
  return (
    <Ask
      needs={isAdministrator()}
      label="Delete this user…"
      title={`Delete ${name}`}
      verb="Delete the user"
      isDanger
      act={remove}
    >
      <p>This deletes the user and its permissions, and closes its connections on all peers.</p>
      {name === me.value?.user && <p class="bad">This is your own user, so you will be signed out.</p>}
    </Ask>
  )
}
