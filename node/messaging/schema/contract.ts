/**
 * The metadata and the rules of a schema, which Confluent calls a data contract. Grapevine stores and merges them, and
 * serializers run the rules. The shapes fill in Confluent's defaults, so that equal contracts have equal JSON.
 */
import { z } from 'zod'
import type { SchemaMetadata, SchemaRuleSet } from '../../base/types.ts'

export interface Contract {
  readonly metadata?: SchemaMetadata | undefined
  readonly ruleSet?: SchemaRuleSet | undefined
}

/** The property in which Confluent's registry notes the number of a version. */
export const versionProperty = 'confluent:version'

const text = z.union([z.string(), z.number(), z.boolean()]).transform(String)
const texts = z.record(z.string(), text).nullish()
const set = z.array(text).transform((all) => [...new Set(all)].sort())

function rulesOf(...modes: [string, ...string[]]): z.ZodType<object[] | null | undefined> {
  const rule = z.looseObject({
    name: z.string().regex(/^[\p{L}_][\p{L}\p{Nd}_-]{0,63}$/u),
    doc: text.nullish(),
    kind: z.preprocess((kind) => kind ?? 'TRANSFORM', z.enum(['TRANSFORM', 'CONDITION'])),
    mode: z.preprocess((mode) => mode ?? 'WRITEREAD', z.enum(modes)),
    type: z.string(),
    tags: set.nullish(),
    params: texts,
    expr: text.nullish(),
    onSuccess: text.nullish(),
    onFailure: text.nullish(),
    disabled: z.preprocess((given) => given ?? false, z.boolean()),
  })
  // Only a rule for both directions may name an action for each.
  const hasRightActions = ({ mode, onSuccess, onFailure }: z.infer<typeof rule>) =>
    [onSuccess, onFailure].every(
      (each) => (each ?? '').split(',').length <= (['WRITEREAD', 'UPDOWN'].includes(mode) ? 2 : 1),
    )
  return z.array(rule.refine(hasRightActions).transform(withoutEmpty)).nullish()
}

export const metadataShape: z.ZodType<SchemaMetadata> = z
  .object({ tags: z.record(z.string(), set).nullish(), properties: texts, sensitive: set.nullish() })
  .transform((given) => withoutEmpty(given) as SchemaMetadata)
  .describe('takes `tags`, `properties` and `sensitive`')

const domainRules = rulesOf('WRITE', 'READ', 'WRITEREAD')

export const ruleSetShape: z.ZodType<SchemaRuleSet> = z
  .object({ migrationRules: rulesOf('UPGRADE', 'DOWNGRADE', 'UPDOWN'), domainRules, encodingRules: domainRules })
  .transform((given) => withoutEmpty(given) as SchemaRuleSet)
  .refine((rules) => new Set(rulesIn(rules).map(({ name }) => name)).size === rulesIn(rules).length)
  .describe('takes lists of rules, each with a name of its own, a type, and a mode that suits its list')

export function rulesIn(ruleSet: SchemaRuleSet = {}): NonNullable<SchemaRuleSet['domainRules']> {
  return Object.values(ruleSet).flat()
}

/** A later contract replaces the tags of the same field, and the properties and rules of the same name. */
export function merged(...contracts: Contract[]): Contract {
  const all = contracts.map(({ metadata = {} }) => metadata)
  const metadata = withoutEmpty({
    tags: Object.fromEntries(all.flatMap(({ tags = {} }) => Object.entries(tags))),
    properties: Object.fromEntries(all.flatMap(({ properties = {} }) => Object.entries(properties))),
    sensitive: [...new Set(all.flatMap(({ sensitive = [] }) => sensitive))].sort(),
  })
  const lists = (['migrationRules', 'domainRules', 'encodingRules'] as const).map((list) => {
    const rules = contracts.flatMap(({ ruleSet }) => ruleSet?.[list] ?? [])
    const last = new Map(rules.map(({ name }, at) => [name, at]))
    return [list, rules.filter(({ name }, at) => last.get(name) === at)]
  })
  return withoutEmpty({ metadata, ruleSet: withoutEmpty(Object.fromEntries(lists)) })
}

/** Sets the number of the version in the metadata. Undefined removes the number. */
export function numbered({ metadata = {}, ruleSet }: Contract, version: number | undefined): Contract {
  const { [versionProperty]: _, ...others } = metadata.properties ?? {}
  const properties = version === undefined ? others : { ...others, [versionProperty]: String(version) }
  return merged({ metadata: { ...metadata, properties }, ruleSet })
}

export function propertyOf({ metadata }: Contract, name: string): string | undefined {
  return Object.hasOwn(metadata?.properties ?? {}, name) ? metadata?.properties?.[name] : undefined
}

export function contractBytesOf({ metadata, ruleSet }: Contract): number {
  return [metadata, ruleSet].reduce((sum, each) => sum + Buffer.byteLength(JSON.stringify(each) ?? ''), 0)
}

function withoutEmpty<T extends object>(object: T): Partial<T> {
  const isEmpty = (value: unknown) =>
    value == null || value === '' || (typeof value === 'object' && Object.keys(value).length === 0)
  return Object.fromEntries(Object.entries(object).filter(([, value]) => !isEmpty(value))) as Partial<T>
}
