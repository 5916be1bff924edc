/**
 * Stores users in the registry entries `user/NAME`, `password/NAME` and `rights/NAME/NAMESPACE`. An empty value means
 * that the item was removed.
 *
 * A password or permission applies only if its entry is newer than the `user/` entry. The entries are separate, so that
 * changing a password on one side of a network partition cannot bring back a user that the other side deleted.
 */

import { z } from 'zod'
import { limits } from '../base/limits.ts'
import { NamePattern } from '../base/wire/name-pattern.ts'
import { type EntryKind, invalidName, invalidValue, parseValue } from '../cluster/registry/kind.ts'
import { passwordHash, scramHashes, scramKeys } from './passwords.ts'

export const userEntries = 'user/'
export const passwordEntries = 'password/'
/** `scram/NAME/HASH` overrides the SCRAM keys in an older password entry. */
export const scramEntries = 'scram/'
export const rightsEntries = 'rights/'
/**
 * `administrator/NAME` overrides the role in `user/NAME`. Rewriting `user/NAME` instead would make that entry newer
 * than the password and the permissions, which would invalidate them.
 */
export const administratorEntries = 'administrator/'

export const userRecord = z.object({ isAdministrator: z.boolean(), isReadOnly: z.boolean().optional() })
export type Role = z.infer<typeof userRecord>

/** `secret` is the plain password. It is stored only for users who may sign SQS requests. */
export const passwordRecord = z.object({
  hash: passwordHash,
  secret: z.string().optional(),
  scram: z.record(z.enum(scramHashes), scramKeys).optional(),
})
export type PasswordRecord = z.infer<typeof passwordRecord>

// `NamePattern` throws if the pattern is invalid, and `parseValue` catches that error.
const pattern = z.string().transform((text) => new NamePattern(text, limits.permissionCharsMax))
export const rightsRecord = z.object({ configure: pattern, write: pattern, read: pattern })

export function entryNameOf(prefix: string, ...names: string[]): string {
  return `${prefix}${names.map(encodeURIComponent).join('/')}`
}

/**
 * Decodes the part of an entry's name that follows the prefix. This reverses `entryNameOf`. Returns an empty array if
 * `entryNameOf` could not have produced the path.
 */
export function namesIn(path: string): string[] {
  try {
    const names = path.split('/').map(decodeURIComponent)
    return entryNameOf('', ...names) === path ? names : []
  } catch {
    // Only malformed escapes throw.
    return []
  }
}

/**
 * These kinds have no `isRemoval`, so the registry treats an empty value as a live entry and never forgets it. A peer
 * that returns after a long absence therefore cannot bring back a deleted user.
 */
function kindOf(prefix: string, parts: number, shape: z.ZodType): EntryKind {
  return {
    prefix,
    problemOf(path, value) {
      if (namesIn(path).length !== parts) return invalidName
      return value === '' || parseValue(shape, value) !== undefined ? undefined : invalidValue
    },
  }
}

export const userKinds: readonly EntryKind[] = [
  kindOf(userEntries, 1, userRecord),
  kindOf(administratorEntries, 1, userRecord),
  kindOf(passwordEntries, 1, passwordRecord),
  kindOf(scramEntries, 2, scramKeys),
  kindOf(rightsEntries, 2, rightsRecord),
]
