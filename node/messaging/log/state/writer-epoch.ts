/** The writer epoch of a partition increases whenever a producer gets exclusive access. See `writers.ts`. */
import type { Register } from './registers.ts'

export const writerEpochRegister = 'writer-epoch'

export function writerEpochIn(register: Register | undefined): number {
  return register === undefined ? 0 : Number(Buffer.from(register.value).toString())
}
