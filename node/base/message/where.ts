import { invalidArgument } from '../validate.ts'
import { parseSelector, type Selector } from './selector/selector.ts'

/**
 * Parses the option `where`. As in JMS, a blank text selects everything. Throws `InvalidOption` or `InvalidSelector`.
 */
export function checkWhere(where: unknown): Selector | undefined {
  if (where === undefined) return undefined
  if (typeof where !== 'string') throw invalidArgument('where', where, `a selector, such as "region = 'eu'"`)
  return where.trim() === '' ? undefined : parseSelector(where)
}
