/** The components that show and edit permissions. The user view and the namespace view both use them. */

import type { Rights } from '../../base/types.ts'
import { linkTo } from './address.ts'
import { post } from './api.ts'
import { Ask, textIn } from './forms.tsx'
import { isAdministrator } from './me.ts'
import { Table } from './table.tsx'

/** The permissions of one user in one namespace. */
export interface Grant extends Rights {
  user: string
  namespace: string
}

const kinds = [
  ['configure', 'Configure', 'declare and delete'],
  ['write', 'Write', 'publish and send'],
  ['read', 'Read', 'consume and purge'],
] as const

/** A table of permissions, with one row for each user or for each namespace, depending on `by`. */
export function Permissions({ by, grants }: { by: 'user' | 'namespace'; grants: Grant[] }) {
  if (grants.length === 0) return null
  return (
    <Table
      label="Permissions"
      rows={grants}
      keyOf={(grant) => grant[by]}
      columns={[
        {
          head: by === 'user' ? 'User' : 'Namespace',
          cell: (grant) => <a href={isAdministrator() ? linkTo(`${by}s`, grant[by]) : undefined}>{grant[by]}</a>,
        },
        ...kinds.map(([kind, head]) => ({
          head,
          cell: (grant: Grant) => (grant[kind] === '' ? <span class="soft">nothing</span> : <code>{grant[kind]}</code>),
        })),
        { head: '', cell: (grant) => <Actions {...grant} /> },
      ]}
    />
  )
}

function Actions({ user, namespace, ...rights }: Grant) {
  const title = `Permissions of ${user} in ${namespace}`
  const clear = async () => {
    await post('/v1/users/clear-rights', { name: user, namespace })
    return `The permissions of ${user} in ${namespace} were cleared.`
  }
  return (
    <div class="actions">
      <Ask
        needs={isAdministrator()}
        label="Edit…"
        title={title}
        verb="Save"
        act={(form) => setPermissions(user, namespace, form)}
      >
        <PermissionFields {...rights} />
      </Ask>
      <Ask needs={isAdministrator()} label="Clear…" title={title} verb="Clear the permissions" isDanger act={clear}>
        <p>The user loses all access to this namespace, and its connections to the namespace are closed.</p>
      </Ask>
    </div>
  )
}

export function PermissionFields(rights: Rights) {
  return (
    <>
      {kinds.map(([kind, head, allows]) => (
        <label key={kind}>
          {head} ({allows}) <input name={kind} defaultValue={rights[kind]} autocomplete="off" />
        </label>
      ))}
      <p class="soft">
        Each permission is a regular expression that is matched against the names of queues and exchanges.{' '}
        <code>.*</code> matches every name, and an empty field matches no name.
      </p>
    </>
  )
}

export async function setPermissions(user: string, namespace: string, form: FormData): Promise<string> {
  const rights = Object.fromEntries(kinds.map(([kind]) => [kind, textIn(form, kind)]))
  await post('/v1/users/set-rights', { name: user, namespace, ...rights })
  return `The permissions of ${user} in ${namespace} were saved.`
}
