/** Splits a list into pages. A token names the last item of its page, so it is valid on every peer. */
import { limits } from '../../base/limits.ts'
import type { Tree } from '../sqs/query.ts'
import { invalid } from './error.ts'
import { textIn } from './wire.ts'

export function pageOf<T>(
  input: Tree,
  all: readonly T[],
  arnOf: (item: T) => string,
): { items: T[]; NextToken?: string } {
  const token = textIn(input, 'NextToken') ?? ''
  const after = Buffer.from(token, 'base64').toString()
  if (token !== '' && !after.startsWith('arn:')) throw invalid('NextToken')
  const rest = all.filter((item) => arnOf(item) > after).sort((a, b) => (arnOf(a) < arnOf(b) ? -1 : 1))
  const items = rest.slice(0, limits.snsPageMax)
  if (items.length === rest.length) return { items }
  return { items, NextToken: Buffer.from(arnOf(items.at(-1) as T)).toString('base64') }
}
