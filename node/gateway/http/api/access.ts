/** Defines the routes for users, namespaces and tenants. */
import { z } from 'zod'
import type { NamespaceSummary, Quota, TenantSummary, UserSummary } from '../../../base/types.ts'
import { answer, type Definitions } from './definition.ts'

const named = z.strictObject({ name: z.string() })
const flag = z.boolean().optional()
const text = z.string().optional()
const limitsOf = <T>(limit: T) => ({
  maxQueues: limit,
  maxConnections: limit,
  maxStorageBytes: limit,
  maxBytesPerSecond: limit,
})
const quotaLimits = limitsOf(z.number().optional())
const changedLimits = limitsOf(z.number().nullish())
const administered = named.extend({ administrators: z.array(z.string()).optional() })

export const accessApi = {
  'GET /v1/users': {
    summary: 'Lists the users of the cluster with their permissions, but without their passwords.',
    needs: 'administrator',
    answers: answer<UserSummary[]>('UserSummary[]'),
  },
  'POST /v1/users/add': {
    summary: 'Creates a user without any permissions.',
    needs: 'administrator',
    body: named.extend({ password: text, administrator: flag, readOnly: flag, sqs: flag }),
  },
  'POST /v1/users/remove': {
    summary: 'Deletes a user, and closes its connections on all peers.',
    needs: 'administrator',
    body: named,
  },
  'POST /v1/users/password': {
    summary: 'Changes the password of a user.',
    needs: 'administrator',
    body: named.extend({ password: z.string(), sqs: flag }),
  },
  'POST /v1/users/set-administrator': {
    summary: 'Grants or revokes the administrator role.',
    needs: 'administrator',
    body: named.extend({ administrator: z.boolean() }),
  },
  'POST /v1/users/set-read-only': {
    summary: 'Grants or revokes the read-only role.',
    needs: 'administrator',
    body: named.extend({ readOnly: z.boolean() }),
  },
  'POST /v1/users/set-role': {
    summary: 'Replaces the role of a user in one step.',
    needs: 'administrator',
    body: named.extend({ role: z.enum(['administrator', 'read-only', 'none']) }),
  },
  'POST /v1/users/set-rights': {
    summary: 'Replaces the permissions of a user in a namespace.',
    needs: 'administrator',
    body: named.extend({ namespace: z.string(), configure: text, write: text, read: text }),
  },
  'POST /v1/users/clear-rights': {
    summary: 'Removes all permissions of a user in a namespace.',
    needs: 'administrator',
    body: named.extend({ namespace: z.string() }),
  },
  'GET /v1/users/quotas': {
    summary: 'Returns the quota of each namespace that has a quota.',
    needs: 'read-only',
    answers: answer<Record<string, Quota>>('Record<string, Quota>'),
  },
  'POST /v1/users/set-quota': {
    summary: 'Replaces the limits of a namespace.',
    needs: 'administrator',
    body: z.strictObject({ namespace: z.string(), ...quotaLimits }),
  },
  'GET /v1/namespaces': {
    summary: 'Lists the namespaces with their quotas and contents.',
    needs: 'login',
    shows: (all: NamespaceSummary[], permit) => all.filter(({ name }) => permit.sees(name)),
    answers: answer<NamespaceSummary[]>('NamespaceSummary[]'),
  },
  'GET /v1/namespace': {
    summary: 'Returns the quota and the contents of one namespace.',
    needs: ({ name }, permit) => permit.requireIn('see', name, ''),
    query: named,
    answers: answer<NamespaceSummary>('NamespaceSummary'),
  },
  'POST /v1/namespace/create': {
    summary: 'Creates a namespace unless it exists, and sets the given limits.',
    needs: 'administrator',
    body: named.extend(quotaLimits),
    answers: answer<NamespaceSummary>('NamespaceSummary'),
  },
  'POST /v1/namespace/configure': {
    summary: 'Changes the given limits of a namespace. `null` removes a setting.',
    needs: 'administrator',
    body: named.extend(changedLimits),
    answers: answer<NamespaceSummary>('NamespaceSummary'),
  },
  'POST /v1/namespace/delete': {
    summary:
      'Deletes a namespace on all peers. A namespace with contents needs `force`, which deletes the contents too.',
    needs: 'administrator',
    body: named.extend({ force: z.boolean().optional() }),
  },
  'GET /v1/tenants': {
    summary: 'Lists the tenants with their administrators, quotas and namespaces.',
    needs: 'read-only',
    answers: answer<TenantSummary[]>('TenantSummary[]'),
  },
  'GET /v1/tenant': {
    summary: 'Returns the administrators, the quota and the namespaces of one tenant.',
    needs: 'read-only',
    query: named,
    answers: answer<TenantSummary>('TenantSummary'),
  },
  'POST /v1/tenant/create': {
    summary: 'Creates a tenant unless it exists, and sets the given administrators and limits.',
    needs: 'administrator',
    body: administered.extend(quotaLimits),
    answers: answer<TenantSummary>('TenantSummary'),
  },
  'POST /v1/tenant/configure': {
    summary: 'Changes the administrators or the given limits of a tenant. `null` removes a limit.',
    needs: 'administrator',
    body: administered.extend(changedLimits),
    answers: answer<TenantSummary>('TenantSummary'),
  },
  'POST /v1/tenant/delete': {
    summary: 'Deletes a tenant on all peers. A tenant with namespaces needs `force`, which deletes them too.',
    needs: 'administrator',
    body: named.extend({ force: z.boolean().optional() }),
  },
} satisfies Definitions
