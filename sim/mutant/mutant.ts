import type { Focus } from '../plan.ts'

export interface Mutant {
  name: string
  file: string
  /** Must occur in the file exactly once. */
  find: string
  replace: string
  breaks: `G${1 | 2 | 3 | 4 | 5 | 6 | 7 | 8 | 9}` | 'deletion'
  /** Workload of the runs that catch it. Default: `group` for G7, else drawn from the seed. */
  workload?: Exclude<RunKind, 'usual'>
  why: string
}

/** The kind of runs that catch a bug. */
export type RunKind =
  | 'usual'
  | 'group'
  | 'queue'
  | 'fifo'
  | 'request'
  | 'deletion'
  | 'log'
  | 'names'
  | 'gateways'
  | Focus

export function runKindOf({ breaks, workload }: Mutant): RunKind {
  if (breaks === 'deletion') return breaks
  return workload ?? (breaks === 'G7' ? 'group' : 'usual')
}

/** Returns the text with the bug. Throws unless `find` occurs exactly once. */
export function plant({ name, file, find, replace }: Mutant, text: string): string {
  const parts = text.split(find)
  if (parts.length !== 2) {
    throw new Error(
      `mutant ${name}: its text stands ${parts.length - 1} times in ${file}, not once: adapt it to the code`,
    )
  }
  return parts.join(replace)
}
