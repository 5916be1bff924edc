import type { Focus } from '../plan.ts'

export interface Mutant {
  name: string
  file: string
  /** The source text to replace. It must occur in the file exactly once. */
  find: string
  replace: string
  breaks: `G${1 | 2 | 3 | 4 | 5 | 6 | 7 | 8 | 9 | 10}` | 'deletion'
  /**
   * The workload that can detect the bug. The default is `group` for bugs that break G7. For other guarantees, the seed
   * selects the workload.
   */
  workload?: Exclude<RunKind, 'usual'>
  why: string
}

/** The kind of simulator run that is used to detect a bug. */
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
  | 'kafka'
  | 'shares'
  | 'sharing'
  | 'mqtt'
  | 'selectors'
  | 'commits'
  | 'jobs'
  | 'metadata'
  | 'pulsar'
  | 'links'
  | 'short-links'
  | Focus

export function runKindOf({ breaks, workload }: Mutant): RunKind {
  if (breaks === 'deletion') return breaks
  return workload ?? (breaks === 'G7' ? 'group' : 'usual')
}

/** Returns the file's text with the bug planted. Throws unless `find` occurs exactly once. */
export function plant({ name, file, find, replace }: Mutant, text: string): string {
  const parts = text.split(find)
  if (parts.length !== 2) {
    throw new Error(
      `mutant ${name}: its text stands ${parts.length - 1} times in ${file}, not once: adapt it to the code`,
    )
  }
  return parts.join(replace)
}
