import { readFileSync } from 'node:fs'
import { join } from 'node:path'

/** The lines that a release printed when it read its own archive. */
export const expected = (name: string): string[] => readFileSync(join(import.meta.dirname, name), 'utf8').split('\n')
