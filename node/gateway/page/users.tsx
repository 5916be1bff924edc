/** Lists the user accounts that clients log in with. */

import type { UserSummary } from '../../base/types.ts'
import { goTo, linkTo } from './address.ts'
import { post } from './api.ts'
import { Ask, Check, newNameIn, textIn } from './forms.tsx'
import { isAdministrator } from './me.ts'
import { commaList, Empty, Loading, Title } from './parts.tsx'
import { usePolled } from './state.ts'
import { Table } from './table.tsx'

export const useUsers = () => usePolled<UserSummary[]>('/v1/users')

export function Users() {
  const users = useUsers()
  return (
    <>
      <Title text="Users">
        <Create existing={users} />
      </Title>
      <p class="soft">The clients of all protocols, and of this console, log in as these users.</p>
      {users === undefined && <Loading />}
      {users?.length === 0 && <Empty>There are no users yet.</Empty>}
      {users !== undefined && users.length > 0 && (
        <Table
          isMain
          label="Users"
          rows={users}
          keyOf={({ name }) => name}
          textOf={({ name }) => name}
          columns={[
            { head: 'User', by: ({ name }) => name, cell: ({ name }) => <a href={linkTo('users', name)}>{name}</a> },
            { head: 'Logs in with', by: loginOf },
            { head: 'Role', by: roleOf },
            {
              head: 'Has permissions in',
              cell: ({ rights }) =>
                commaList(
                  rights.map(({ namespace }) => (
                    <a key={namespace} href={linkTo('namespaces', namespace)}>
                      {namespace}
                    </a>
                  )),
                ),
            },
          ]}
        />
      )}
    </>
  )
}

export function roleOf({ administrator, readOnly }: UserSummary): string {
  return administrator ? 'administrator' : readOnly ? 'read-only' : 'none'
}

export function loginOf({ hasPassword, sqs }: UserSummary): string {
  return hasPassword ? `a password${sqs ? ', also for SQS' : ''}` : 'a client certificate'
}

export function SqsCheck({ isOn }: { isOn?: boolean }) {
  return (
    <Check name="sqs" isOn={isOn}>
      Also use the password as an SQS secret key. Every peer then stores the password unhashed.
    </Check>
  )
}

function Create({ existing }: { existing: UserSummary[] | undefined }) {
  const create = async (form: FormData) => {
    const name = newNameIn(form, existing)
    const password = textIn(form, 'password') || undefined
    const role = { administrator: form.has('administrator'), readOnly: form.has('readOnly') }
    await post('/v1/users/add', { name, password, ...role, sqs: form.has('sqs') })
    goTo('users', name)
    return `The user ${name} was created, without permissions.`
  }
  return (
    <Ask needs={isAdministrator()} label="New user…" title="New user" verb="Create" act={create}>
      {existing?.length === 0 && (
        <p class="bad">
          Once the cluster has had a user, every new client connection must log in. This cannot be undone.
        </p>
      )}
      <label>
        Name <input name="name" required autocomplete="off" />
      </label>
      <label>
        Password (leave empty to log in with a client certificate)
        <input name="password" type="password" autocomplete="new-password" />
      </label>
      <SqsCheck />
      <Check name="administrator">Administrator: manages all namespaces and users</Check>
      <Check name="readOnly">Read-only: sees the state of the cluster, but no messages</Check>
    </Ask>
  )
}
