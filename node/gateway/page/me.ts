/** Who is signed in. The peer checks every request, so the console uses this only to leave out what would fail. */
import { signal } from '@preact/signals'
import type { CallerJson } from '../http/api/page.ts'

/** Undefined while nobody is signed in. */
export const me = signal<CallerJson | undefined>(undefined)

export const isReadOnly = () => me.value?.level === 'read-only'
export const seesCluster = () => me.value?.level !== 'login'
export const isAdministrator = () => me.value?.level === 'administrator' || me.value?.level === 'token'
