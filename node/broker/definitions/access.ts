/** The definitions of tenants, namespaces, users and their permissions. */
import { z } from 'zod'
import { optionError } from '../../base/errors.ts'
import { limits } from '../../base/limits.ts'
import { checkNamespace } from '../../base/validate.ts'
import { defaultNamespace } from '../../base/wire/namespace.ts'
import { storedSettings } from '../../cluster/registry/topics.ts'
import { aclRecord } from '../acls.ts'
import { isParameter, parameterKinds } from '../parameters.ts'
import { passwordHash, scramHashes, scramKeys } from '../passwords.ts'
import { quotaOptions } from '../quotas.ts'
import { checkTenantName } from '../tenants.ts'
import { checkRights, checkSqsName, checkUserName } from '../users.ts'
import {
  type DefinitionParts,
  flag,
  inNamespace,
  type Kind,
  kindOf,
  requireDefined,
  text,
  withoutUndefined,
} from './kind.ts'

const tenant = z.strictObject({
  name: text,
  administrators: z.array(text).max(limits.tenantAdministratorsMax).optional(),
  ...quotaOptions.shape,
})
const namespace = z.strictObject({
  name: text,
  ...quotaOptions.shape,
  logDefaults: storedSettings.optional(),
})

export function namespaceKinds({ users, tenancy, namespaces, logs }: DefinitionParts): Record<string, Kind> {
  const { defaults } = logs.backlogs
  return {
    tenants: kindOf(tenant, {
      id: ['name'],
      defaults: { administrators: [] },
      list: () =>
        Array.from(tenancy.records, ([name, { administrators, quota }]) => ({ name, administrators, ...quota })),
      check: ({ name }) => checkTenantName(name),
      put: ({ name, administrators = [], ...quota }) => users.putTenant(name, { administrators, quota }),
    }),
    namespaces: kindOf(namespace, {
      id: ['name'],
      defaults: { logDefaults: {} },
      list: async () =>
        (await namespaces.quotas())
          .map(({ name, quota }) => ({ name, ...quota, logDefaults: defaults.of(name) }))
          .filter(({ name, logDefaults, ...rest }) => name !== defaultNamespace || hasAny(logDefaults) || hasAny(rest)),
      find: async ({ name }, listed) => listed ?? (name === defaultNamespace ? { name } : undefined),
      check: ({ name }) => checkNamespace(name),
      async put({ name, logDefaults, ...quota }, _, changed) {
        await namespaces.create(name, quota)
        if (changed.includes('logDefaults')) await defaults.set(name, logDefaults)
      },
    }),
  }
}

const hasAny = (object: object): boolean => Object.keys(withoutUndefined(object)).length > 0

const user = z.strictObject({
  name: text,
  administrator: flag,
  readOnly: flag,
  password: text.max(limits.passwordCharsMax).optional(),
  sqs: flag,
  credentials: z
    .strictObject({
      hash: passwordHash.optional(),
      secret: text.optional(),
      scram: z.partialRecord(z.enum(scramHashes), scramKeys).optional(),
    })
    .optional(),
})
const pattern = z.string().optional()
const permission = z.strictObject({ ...inNamespace, user: text, configure: pattern, write: pattern, read: pattern })
const acl = aclRecord
  .omit({ isPrefix: true, isAllowed: true })
  .extend({ ...inNamespace, host: text.default('*'), prefix: flag, deny: flag })
  .strict()
const parameter = z.strictObject({ kind: z.enum(parameterKinds), names: z.array(z.string()).min(1), value: z.json() })

export function userKinds({ users, parameters }: DefinitionParts): Record<string, Kind> {
  const { accounts } = users
  return {
    users: kindOf(user, {
      id: ['name'],
      defaults: { administrator: false, readOnly: false, sqs: false, credentials: {} },
      list: () =>
        accounts.all().map((account) => {
          const { hash, secret } = account.password ?? {}
          const scram = Object.fromEntries(scramHashes.map((each) => [each, account.scramKeys(each)]))
          const credentials = { hash, secret, scram: hasAny(scram) ? scram : undefined }
          const { name, isAdministrator: administrator, isReadOnly: readOnly } = account
          return { name, administrator, readOnly, sqs: secret !== undefined, credentials }
        }),
      async find({ name, password, credentials }, listed) {
        if (password !== undefined && credentials !== undefined)
          throw optionError('credentials', 'give either a password or credentials')
        const account = accounts.find(name)
        const isRight = account && password !== undefined && (await accounts.hasPassword(account, password))
        return listed && { ...listed, ...(isRight && { password }) }
      },
      check({ name, administrator, readOnly, password, sqs, credentials }) {
        checkUserName(name)
        if (administrator && readOnly) throw optionError('readOnly', 'an administrator cannot be read-only')
        if (sqs) checkSqsName(name)
        if (password === undefined && sqs !== (credentials?.secret !== undefined))
          throw optionError('sqs', 'it can be changed only together with the password, which is the secret key')
      },
      async put({ name, administrator = false, readOnly = false, password, sqs, credentials = {} }, _, changed) {
        await users.ensure(name, administrator)
        await users.setReadOnly(name, readOnly)
        if (password === undefined && changed.includes('credentials')) await users.setCredentials(name, credentials)
        if (password !== undefined && (changed.includes('password') || changed.includes('sqs')))
          await users.setPassword(name, password, { sqs: sqs === true })
      },
    }),
    permissions: kindOf(permission, {
      id: ['namespace', 'user'],
      defaults: { configure: '', write: '', read: '' },
      list: () => accounts.all().flatMap((each) => each.summary().rights.map((its) => ({ user: each.name, ...its }))),
      check({ namespace, user, configure = '', write = '', read = '' }, _, lookup) {
        requireDefined(lookup, 'users', { name: user }, 'user')
        checkRights(namespace, { configure, write, read })
      },
      put: ({ namespace, user, configure = '', write = '', read = '' }) =>
        users.setRights(user, namespace, { configure, write, read }),
    }),
    acls: kindOf(acl, {
      id: ['namespace', 'user', 'operation', 'resource', 'name', 'host', 'prefix', 'deny'],
      defaults: { host: '*', prefix: false, deny: false },
      list: () =>
        accounts.acls
          .all()
          .map(({ isPrefix, isAllowed, ...rest }) => ({ ...rest, prefix: isPrefix, deny: !isAllowed })),
      put: ({ prefix, deny, ...rest }) => users.addAcl({ ...rest, isPrefix: prefix === true, isAllowed: !deny }),
    }),
    parameters: kindOf(parameter, {
      id: ['kind', 'names'],
      list: () =>
        parameterKinds.flatMap((kind) => parameters.list(kind).map((each) => parameter.parse({ kind, ...each }))),
      check({ kind, names, value }, _, lookup) {
        if (kind.startsWith('user')) requireDefined(lookup, 'users', { name: names[0] }, 'names')
        if (!isParameter(kind, value)) throw optionError('value', `it is not a value of ${kind}`)
      },
      put: ({ kind, names, value }) => parameters.set(kind, names, value),
    }),
  }
}
