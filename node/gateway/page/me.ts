/** Who is signed in. The peer checks every request, so the console uses this only to leave out what would fail. */
import { computed, signal } from '@preact/signals'
import type { UserSummary } from '../../base/types.ts'
import type { CallerJson } from '../http/api/page.ts'

/** Undefined while nobody is signed in. A caller with a token has no `rights`. */
export const me = signal<(CallerJson & Partial<Pick<UserSummary, 'rights'>>) | undefined>(undefined)
/** Changes only when the role or the permissions do. */
export const identity = computed(() => JSON.stringify(me.value) ?? '')

const isReadOnly = () => me.value?.level === 'read-only'
export const seesCluster = () => me.value?.level !== 'login'
export const isAdministrator = () => me.value?.level === 'administrator' || me.value?.level === 'token'

/** Whether the user has this permission on any name in the namespace, as far as the console knows. */
export function hasAny(right: 'configure' | 'write', namespace: string): boolean {
  if (isAdministrator() || isReadOnly()) return isAdministrator()
  return me.value?.rights?.some((each) => each.namespace === namespace && !/^(\^\$)?$/.test(each[right])) ?? true
}
