/**
 * The statements of a queue's `Policy`. The registry merges concurrent changes field by field, and the policy is one
 * field. So each statement that `AddPermission` or `RemovePermission` has changed is also a field of its own.
 */
import { z } from 'zod'
import { jsonOf } from '../../base/wire/json.ts'

interface Policy {
  Statement: ({ Sid?: string } | null)[]
}

/** The JSON of each changed statement, by its label. An empty text stands for a removed statement. */
export type Statements = Readonly<Record<string, string>>

/** Only the last few removals are remembered, because they matter only to concurrent changes. */
const removalsMax = 20
export const policyCharsMax = 30_720
const statement = z.object({ Effect: z.string() })
const statementsShape = z.object({ Statement: z.union([statement, z.array(statement)]).optional() })

/** Parses a policy. Returns undefined if there is none, or if it has no `Statement` list. */
export function policyOf(text: string | undefined): Policy | undefined {
  const policy = jsonOf<Policy | null>(text)
  return Array.isArray(policy?.Statement) ? policy : undefined
}

/** Whether the policy is empty or only allows. Without its grants, fewer users have access, and nobody has more. */
export function onlyAllows(text: unknown): boolean {
  if (text === '') return true
  const policy = typeof text === 'string' && text.length <= policyCharsMax ? jsonOf(text, statementsShape) : undefined
  return policy !== undefined && [policy.Statement ?? []].flat().every(({ Effect }) => Effect === 'Allow')
}

export const policyNote =
  "A policy that only allows is harmless. Only the permissions of Grapevine's users decide access."

/** Returns the policy with the changed statements, or an empty text if no statement is left. */
export function withStatements(text: string | undefined, statements: Statements): string {
  if (Object.keys(statements).length === 0) return text ?? ''
  const policy = policyOf(text) ?? { Version: '2008-10-17', Statement: [] }
  const labels = new Set(policy.Statement.map((each) => each?.Sid))
  const kept = policy.Statement.filter((each) => each?.Sid === undefined || statements[each.Sid] !== '')
  const added = Object.entries(statements).flatMap(([label, each]) => (labels.has(label) ? [] : (jsonOf(each) ?? [])))
  const Statement = [...kept, ...added]
  return Statement.length === 0 ? '' : JSON.stringify({ ...policy, Statement })
}

export function changedStatements(known: Statements, changes: Statements): Statements {
  const all = [...Object.entries(known).filter(([label]) => !Object.hasOwn(changes, label)), ...Object.entries(changes)]
  const forgotten = new Set(all.filter(([, each]) => each === '').slice(0, -removalsMax))
  return Object.fromEntries(all.filter((entry) => !forgotten.has(entry)))
}
