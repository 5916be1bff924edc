/** The routes for permissions. */
import { alternativesIn } from '../../base/wire/name-pattern.ts'
import { type Account, isReadOnly } from '../../broker/accounts.ts'
import { grantOn, type Right } from '../../broker/permissions.ts'
import { tenantOf } from '../../broker/tenancy.ts'
import { splitPartition } from '../pulsar/names.ts'
import { administeredNamespace, type Call, type Routes, refuse } from './call.ts'
import { type Actions, actions, isOfTopic, rights, setGrant } from './grants.ts'
import { logIn, nameIn } from './topics.ts'

export const permissionRoutes: Routes = {
  'GET namespaces/*/*/permissions/subscription': (call) => grantsIn(call, () => undefined),
  'GET namespaces/*/*/permissions': (call) =>
    grantsIn(call, (account, namespace) => {
      const patterns = account.summary().rights.find((each) => each.namespace === namespace)
      const wide = actions.element.options.filter(
        (action) => !alternativesIn(patterns?.[rights[action]] ?? '').every(isOfTopic),
      )
      return patterns && (wide.length > 0 || patterns.read + patterns.write === '') ? wide : undefined
    }),
  'POST namespaces/*/*/permissions/*': async (call) => {
    const namespace = await administeredNamespace(call)
    const [{ name }, granted] = [granteeOf(call, namespace), actions.parse(call.body)]
    const patternFor = (action: Actions[number]) => (granted.includes(action) ? '.*' : '')
    await call.peer.users.setRights(name, namespace, { write: patternFor('produce'), read: patternFor('consume') })
  },
  'DELETE namespaces/*/*/permissions/*': async (call) =>
    call.peer.users.clearRights(call.names[2] ?? '', await administeredNamespace(call)),
}

export function topicPermissionRoutes(domain: string): Routes {
  const placeIn = async (call: Call) => {
    const namespace = await administeredNamespace(call)
    if (splitPartition(nameIn(call, domain).log) !== undefined)
      refuse(405, 'Permissions apply to the whole partitioned topic')
    // As in Pulsar, the topic must exist.
    return { namespace, log: (await logIn(call, domain)).log }
  }
  return {
    [`GET ${domain}/*/*/*/permissions`]: async (call) => {
      const { log } = await placeIn(call)
      return grantsIn(call, (account, namespace) => {
        const has = (right: Right) =>
          account.may(right, namespace, log.name) || account.hasGrant(right, namespace, grantOn(log))
        const granted = actions.element.options.filter((action) => has(rights[action]))
        return granted.length > 0 ? granted : undefined
      })
    },
    [`POST ${domain}/*/*/*/permissions/*`]: async (call) => {
      const account = granteeOf(call, await administeredNamespace(call))
      await setGrant(call, account, await placeIn(call), actions.parse(call.body))
    },
    [`DELETE ${domain}/*/*/*/permissions/*`]: async (call) => {
      const place = await placeIn(call)
      const account = call.broker.users.accounts.find(call.names.at(-1) ?? '')
      if (account === undefined || !(await setGrant(call, account, place, [])))
        refuse(412, 'Permissions are not set at the topic level')
    },
  }
}

async function grantsIn(call: Call, pick: (account: Account, namespace: string) => Actions | undefined) {
  const namespace = await administeredNamespace(call)
  if (isReadOnly(call.login.user)) refuse(401, 'The user is read-only')
  await call.broker.view.lookUp()
  const all = call.broker.users.accounts.all().map((account) => [account.name, pick(account, namespace)])
  return Object.fromEntries(all.filter(([, granted]) => granted !== undefined))
}

function granteeOf({ isOpen, broker, login, names }: Call, namespace: string): Account {
  if (isOpen) refuse(501, 'Authorization is not enabled')
  const role = names.at(-1) ?? ''
  const account = broker.users.accounts.find(role) ?? refuse(404, 'Create the user first: `grapevine user create`')
  // A user of several tenants cannot use Kafka or OpenWire, so a grant could lock out another tenant's clients.
  const tenants = [...account.namespaces.map(tenantOf), ...broker.tenancy.administeredBy(role)]
  if (!login.isAdministrator && tenants.some((each) => each !== tenantOf(namespace)))
    refuse(401, 'The user belongs to another tenant, so only an administrator of the cluster can grant this')
  return account
}
