/** Sorts, filters and pages the answers of the management API, and selects their columns. */
import { NamePattern, patternWork } from '../../base/wire/name-pattern.ts'
import { AmqpError } from '../amqp091/errors.ts'
import { queryParameters } from '../amqp091/options.ts'

export type Query = Readonly<Record<string, unknown>>

const pageSize = 100

export function shaped(answer: unknown, query: Query): unknown {
  const read = <Name extends keyof typeof queryParameters.rows & string>(name: Name) =>
    queryParameters.read(query, name)
  const columns = read('columns')
  if (!Array.isArray(answer)) return withColumns(answer, columns)
  const [path, page, size = pageSize] = [read('sort'), read('page'), read('page_size')]
  const sorted = path ? answer.toSorted((a, b) => compare(valueAt(a, path), valueAt(b, path))) : answer
  const all = read('sort_reverse') ? sorted.toReversed() : sorted
  // As in RabbitMQ, the filter applies only together with paging.
  if (page === undefined) return withColumns(all, columns)
  const matches = filterOf(read('name') ?? '', read('use_regex') === true)
  const found = all.filter(({ name = '' }) => matches(name))
  const items = found.slice((page - 1) * size, page * size)
  if (page > 1 && items.length === 0) throw new AmqpError('PRECONDITION_FAILED', 'page_out_of_range')
  return {
    items: withColumns(items, columns),
    item_count: items.length,
    filtered_count: found.length,
    total_count: all.length,
    page,
    page_size: size,
    page_count: Math.ceil(found.length / size),
  }
}

function filterOf(text: string, isPattern: boolean): (name: string) => boolean {
  if (!isPattern || text === '') return (name) => name.toLowerCase().includes(text.toLowerCase())
  try {
    // RabbitMQ ignores the case. An escape such as `\D` must keep its own.
    const pattern = new NamePattern(text.replace(/\\.|[A-Z]/g, (part) => (part.length > 1 ? part : part.toLowerCase())))
    const work = patternWork((why) => new AmqpError('PRECONDITION_FAILED', why))
    return (name) => pattern.matches(name.toLowerCase(), work)
  } catch (error) {
    throw new AmqpError('PRECONDITION_FAILED', `the pattern in name cannot be used: ${(error as Error).message}`)
  }
}

function valueAt(item: unknown, path: string): unknown {
  return path
    .split('.')
    .reduce((each, name) => (Object.hasOwn(Object(each), name) ? Object(each)[name] : undefined), item)
}

function compare(a: unknown, b: unknown): number {
  if (typeof a === 'string' && typeof b === 'string') return a < b ? -1 : Number(a > b)
  return numberOf(a) - numberOf(b)
}

function numberOf(value: unknown): number {
  return typeof value === 'number' ? value : Number(Boolean(value))
}

/** For example, `?columns=name,queue_totals.messages` omits all other fields. */
function withColumns(answer: unknown, columns: string | undefined): unknown {
  if (columns === undefined) return answer
  if (Array.isArray(answer)) return answer.map((each) => withColumns(each, columns))
  const only: Record<string, unknown> = Object.create(null)
  for (const [name, paths] of Map.groupBy(columns.split(','), (path) => path.split('.')[0] as string)) {
    const [value, inside] = [valueAt(answer, name), paths.map((path) => path.slice(name.length + 1))]
    if (value !== undefined) only[name] = inside.includes('') ? value : withColumns(value, inside.join())
  }
  return only
}
