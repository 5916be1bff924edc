/** Finds the records that retention must keep for the groups of a partition. */

import { getOrAdd } from '../../base/wire/maps.ts'
import type { Replica } from '../log/contract.ts'
import type { Register } from '../log/state/registers.ts'
import { Progress, progressPrefix } from './progress.ts'
import { decodeRedriveList, redrivenAfter, redrivenPrefix } from './redriven.ts'

/** `taken` counts the entries of its redrive list that the group has taken. */
const needs = new WeakMap<Register, { first: number; taken: number }>()

/** Uncommitted changes count too. */
export function firstNeededIn(registers: Replica['registers']): number {
  let needed = Number.POSITIVE_INFINITY
  for (const name of registers.names()) {
    if (!name.startsWith(progressPrefix)) continue
    const list = registers.get(redrivenPrefix + name.slice(progressPrefix.length))
    for (const register of [registers.committed(name), registers.get(name)]) {
      if (register === undefined) continue
      const { first, taken } = getOrAdd(needs, register, () => {
        const { next, redriven } = Progress.decode(register)
        return { first: Math.min(next, ...[...redriven].map(([, offset]) => offset)), taken: redriven.taken }
      })
      const redriven = list === undefined ? [] : redrivenAfter(decodeRedriveList(list), taken)
      needed = Math.min(needed, first, ...redriven.map(([, offset]) => offset))
    }
  }
  return needed
}
