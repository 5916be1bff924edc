/** A request to Confluent's API, parsed by the tables in `options.ts`. */
import type { z } from 'zod'
import type { ScopeSchemas } from '../../broker/scope-schemas.ts'
import type { UnmetOptions } from '../../broker/unmet-options.ts'
import type { Option, OptionTable } from '../kit/option-table.ts'
import { queryParameters, system } from './options.ts'

/** The first three digits of `code` are the HTTP status. */
export class RegistryError extends Error {
  readonly code: number

  constructor(code: number, message: string) {
    super(message)
    this.code = code
  }
}

export function fail(code: number, message: string): never {
  throw new RegistryError(code, message)
}

export type Parsed<Table extends { rows: Record<string, Option> }> = {
  readonly [Name in keyof Table['rows']]?: z.infer<Table['rows'][Name]['shape']>
}

export interface Request {
  readonly schemas: ScopeSchemas
  readonly unmet: UnmetOptions
  readonly method: string
  readonly path: readonly string[]
  readonly query: Parsed<typeof queryParameters>
  readonly body: unknown
}

/** Returns the options that are given. `code` is the error for an option that has no error of its own. */
export function parsed<Rows extends Record<string, Option>>(
  table: OptionTable<Rows>,
  body: unknown,
  unmet: UnmetOptions,
  code: number,
): Parsed<OptionTable<Rows>> {
  if (typeof body !== 'object' || body === null || Array.isArray(body)) fail(code, 'The body must be a JSON object')
  const given = body as Record<string, unknown>
  const problem = table.problemIn(given, unmet)
  if (problem !== undefined) {
    const { name, reason } = problem
    const hint = /ruleSet$/i.test(name)
      ? ': each rule needs a name of its own, a type, and a mode that suits its list'
      : ''
    if (reason !== undefined) fail(code, `This registry does not support ${name}. ${reason}`)
    if (name === 'compatibility') fail(42203, invalidLevel)
    fail(hint ? 42210 : code, `Invalid ${name}${hint}`)
  }
  const names = Object.keys(table.rows).filter((name) => given[name] !== undefined)
  return Object.fromEntries(names.map((name) => [name, table.read(given, name)])) as Parsed<OptionTable<Rows>>
}

const invalidLevel =
  'Invalid compatibility level. Valid values are none, backward, forward, full, backward_transitive, forward_transitive, and full_transitive'

export function queryOf(search: URLSearchParams, unmet: UnmetOptions): Request['query'] {
  const names = Object.keys(queryParameters.rows).filter((name) => search.has(name))
  const query = parsed(
    queryParameters,
    Object.fromEntries(names.map((name) => [name, search.getAll(name)])),
    unmet,
    400,
  )
  if (query.format === 'ignore_extensions')
    refuseIfStrict({ unmet }, 400, 'format=ignore_extensions', 'The schema is returned with its extensions.')
  return query
}

/** A peer that is not strict reports the request, and carries it out. */
export function refuseIfStrict({ unmet }: Pick<Request, 'unmet'>, code: number, what: string, advice: string): void {
  if (!unmet.tolerate(system, what, advice)) fail(code, `This peer refuses ${what}. ${advice}`)
}
