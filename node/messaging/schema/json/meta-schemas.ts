/** The meta-schemas of JSON Schema, as Ajv ships them. They decide whether a schema is valid. */
import applicator2019 from 'ajv/dist/refs/json-schema-2019-09/meta/applicator.json' with { type: 'json' }
import content2019 from 'ajv/dist/refs/json-schema-2019-09/meta/content.json' with { type: 'json' }
import core2019 from 'ajv/dist/refs/json-schema-2019-09/meta/core.json' with { type: 'json' }
import format2019 from 'ajv/dist/refs/json-schema-2019-09/meta/format.json' with { type: 'json' }
import metaData2019 from 'ajv/dist/refs/json-schema-2019-09/meta/meta-data.json' with { type: 'json' }
import validation2019 from 'ajv/dist/refs/json-schema-2019-09/meta/validation.json' with { type: 'json' }
import schema2019 from 'ajv/dist/refs/json-schema-2019-09/schema.json' with { type: 'json' }
import applicator2020 from 'ajv/dist/refs/json-schema-2020-12/meta/applicator.json' with { type: 'json' }
import content2020 from 'ajv/dist/refs/json-schema-2020-12/meta/content.json' with { type: 'json' }
import core2020 from 'ajv/dist/refs/json-schema-2020-12/meta/core.json' with { type: 'json' }
import formatAnnotation2020 from 'ajv/dist/refs/json-schema-2020-12/meta/format-annotation.json' with { type: 'json' }
import metaData2020 from 'ajv/dist/refs/json-schema-2020-12/meta/meta-data.json' with { type: 'json' }
import unevaluated2020 from 'ajv/dist/refs/json-schema-2020-12/meta/unevaluated.json' with { type: 'json' }
import validation2020 from 'ajv/dist/refs/json-schema-2020-12/meta/validation.json' with { type: 'json' }
import schema2020 from 'ajv/dist/refs/json-schema-2020-12/schema.json' with { type: 'json' }
import draft6 from 'ajv/dist/refs/json-schema-draft-06.json' with { type: 'json' }
import draft7 from 'ajv/dist/refs/json-schema-draft-07.json' with { type: 'json' }
import { getOrAdd } from '../../../base/wire/maps.ts'
import { Budget } from '../compiled.ts'
import { Documents } from './documents.ts'
import type { Draft } from './keywords.ts'
import { Validator } from './validator.ts'

const all = [
  applicator2019,
  content2019,
  core2019,
  format2019,
  metaData2019,
  validation2019,
  schema2019,
  applicator2020,
  content2020,
  core2020,
  formatAnnotation2020,
  metaData2020,
  unevaluated2020,
  validation2020,
  schema2020,
  draft6,
  draft7,
]

/** By address. */
export const metaSchemas = new Map<string, unknown>(all.map((schema) => [schema.$id.replace('#', ''), schema]))

const validators = new Map<string, Validator>()

/** Throws if the schema is invalid. Drafts 4 and 6 are checked as draft 7, which only adds keywords. */
export function checkSchema(schema: unknown, draft: Draft): void {
  const { $id } = draft === 2020 ? schema2020 : draft === 2019 ? schema2019 : draft7
  const validator = getOrAdd(validators, $id, () => validatorOf($id))
  const misfit = validator.misfitOf(schema, new Budget())
  if (misfit !== undefined) throw new Error(`${misfit.field || 'the schema'} ${misfit.reason}`)
}

/** Many schemas have draft 4's boolean `exclusiveMinimum` without naming that draft, or `examples` that are no list. */
function validatorOf(address: string): Validator {
  const lenient = (key: string, value: unknown) => {
    if (typeof value !== 'object') return value
    if (key.startsWith('exclusiveM')) return { type: ['number', 'boolean'] }
    return key === 'examples' || key === '$schema' || value
  }
  const copies = new Map<string, unknown>(JSON.parse(JSON.stringify([...metaSchemas], lenient)))
  return new Validator(new Documents({ $ref: address }, new Map(), copies).root)
}
