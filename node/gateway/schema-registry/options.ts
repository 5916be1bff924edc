/** The fields and query parameters of Confluent's Schema Registry. As there, unknown names are accepted. */
import { z } from 'zod'
import { levels, metadataShape, ruleSetShape } from '../../broker/scope-schemas.ts'
import { harmless, honoured, OptionTable, refused, unmet } from '../kit/option-table.ts'

export const system = 'Confluent Schema Registry'
const version = '8.0.0'

export function levelName(level = 'backward'): string {
  return level.toUpperCase().replace('-', '_')
}

const flag = z.union([z.boolean(), z.stringbool()])
const integer = z.union([
  z.int32(),
  z
    .string()
    .regex(/^-?\d{1,9}$/)
    .transform(Number),
])
const upper = z.string().toUpperCase()
const level = upper.transform((name) => levels.find((each) => levelName(each) === name)).pipe(z.enum(levels))
const isEmpty = (value: unknown) => value === null || (Array.isArray(value) && value.length === 0)
const tagsInText = 'Write the tags into the schema or into `metadata`.'

export const schemaFields = new OptionTable(
  { system, version, title: 'Fields of a schema' },
  {
    schema: honoured(z.string().nullable()),
    schemaType: honoured(z.enum(['AVRO', 'JSON', 'PROTOBUF']).nullable()),
    references: honoured(z.array(z.object({ name: z.string(), subject: z.string(), version: integer })).nullable()),
    id: honoured(integer.nullable()),
    version: honoured(integer.nullable()),
    metadata: honoured(metadataShape.nullable(), 'Sensitive properties are stored without encryption.'),
    ruleSet: honoured(ruleSetShape.nullable()),
    schemaTagsToAdd: refused(tagsInText, isEmpty),
    schemaTagsToRemove: refused(tagsInText, isEmpty),
    propagateSchemaTags: unmet(tagsInText, (value) => value === null || value === false),
  },
)

/** Null removes a setting. */
export const configFields = new OptionTable(
  { system, version, title: 'Fields of `/config`' },
  {
    compatibility: honoured(level.nullable()),
    compatibilityGroup: honoured(z.string().nullable()),
    alias: honoured(z.string().nullable()),
    normalize: honoured(flag.nullable()),
    validateFields: honoured(flag.nullable()),
    defaultMetadata: honoured(metadataShape.nullable()),
    overrideMetadata: honoured(metadataShape.nullable()),
    defaultRuleSet: honoured(ruleSetShape.nullable()),
    overrideRuleSet: honoured(ruleSetShape.nullable()),
    validateRules: harmless(
      "As in Confluent's community edition, the form of a rule is always checked, and its expression never.",
      flag.nullable(),
    ),
  },
)

export const modeFields = new OptionTable(
  { system, version, title: 'Fields of `/mode`' },
  { mode: honoured(upper.pipe(z.enum(['READWRITE', 'READONLY', 'READONLY_OVERRIDE', 'IMPORT'])).nullable()) },
)

/** Each parameter is the list of its values. Most count only with their first value. */
const texts = z.array(z.string())
const text = texts.transform(([first = '']) => first)
const isTrue = text.transform((given) => given.toLowerCase() === 'true')
const count = text.transform((given) => Math.max(0, Number(given) || 0))

export const queryParameters = new OptionTable(
  { system, version, title: 'Query parameters' },
  {
    aliases: honoured(isTrue),
    defaultToGlobal: honoured(isTrue),
    deleted: honoured(isTrue),
    deletedOnly: honoured(isTrue),
    fetchMaxId: honoured(isTrue),
    force: honoured(isTrue),
    key: honoured(texts),
    value: honoured(texts),
    latestOnly: honoured(isTrue),
    limit: honoured(count),
    offset: honoured(count),
    normalize: honoured(isTrue),
    permanent: honoured(isTrue),
    ruleType: honoured(text),
    subject: honoured(text),
    subjectPrefix: honoured(text),
    verbose: honoured(isTrue),
    format: honoured(text, 'The value `ignore_extensions` is unmet.'),
    findTags: unmet('The answer lists no tags. They are in the text of the schema.', (value) => String(value) === ''),
  },
)
