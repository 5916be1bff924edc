/** The definitions of schemas. New versions are first tried on a copy of their namespace's catalog. */
import { z } from 'zod'
import { optionError } from '../../base/errors.ts'
import { nameOf, namespaceOf } from '../../base/wire/namespace.ts'
import { subjectOf } from '../../base/wire/schema.ts'
import type { Catalog, Version } from '../../messaging/schema/catalog.ts'
import { metadataShape, ruleSetShape } from '../../messaging/schema/contract.ts'
import { checkSubject, definitionShape, levels } from '../scope-schemas.ts'
import { type DefinitionParts, flag, inNamespace, type Kind, kindOf, readableOf, text } from './kind.ts'

/** Also accepts Confluent's spelling, such as `FULL_TRANSITIVE`. */
const spelled = <S extends z.ZodType>(shape: S) =>
  z.preprocess((given) => (typeof given === 'string' ? given.toLowerCase().replace('_', '-') : given), shape)
const settings = z.strictObject({
  ...inNamespace,
  /** The empty subject stands for the namespace. */
  subject: z.string().default(''),
  compatibility: spelled(z.enum(levels)).optional(),
  mode: z.enum(['read-write', 'read-only', 'import']).optional(),
  json: z.enum(['accept', 'refuse']).optional(),
  ...{ alias: text.optional(), compatibilityGroup: text.optional() },
  ...{ defaultMetadata: metadataShape.optional(), overrideMetadata: metadataShape.optional() },
  ...{ defaultRuleSet: ruleSetShape.optional(), overrideRuleSet: ruleSetShape.optional() },
  ...{ normalize: flag, validateFields: flag, validateRules: flag },
  ...{ isModeForced: flag, isFrozen: flag, isAutoUpdated: flag, isEnforced: flag },
})
const number = z.int32().min(1).optional()
const schema = definitionShape.extend({
  ...inNamespace,
  subject: text,
  format: spelled(definitionShape.shape.format),
  id: number,
  version: number,
  label: z.strictObject({ name: z.string(), properties: z.record(z.string(), z.string()) }).optional(),
  exact: flag,
  deleted: flag,
})
const required = z.strictObject({ ...inNamespace, name: text })

export function schemaKinds({ schemas }: DefinitionParts): Record<string, Kind> {
  const catalogs = () =>
    Promise.all(
      schemas
        .contents()
        .map(async ({ namespace }) => [namespace, await (await schemas.in(namespace)).current()] as const),
    ).then((all) => all.sort(([one], [other]) => (one < other ? -1 : 1)))
  const copies = new Map<string, Catalog>()
  const copyOf = async (namespace: string) => {
    const copy = copies.get(namespace) ?? (await (await schemas.in(namespace)).current()).copy()
    copies.set(namespace, copy)
    return copy
  }
  const declare = async (defined: z.output<typeof schema>, copy?: Catalog) => {
    const { namespace, subject, id, version, label, exact, deleted: isDeleted, ...source } = defined
    const options = { id, version, label, isDeleted, isExact: exact || undefined }
    return (await schemas.in(namespace)).declare(subject, source, options, copy)
  }
  return {
    schemaSettings: kindOf(settings, {
      id: ['namespace', 'subject'],
      defaults: { subject: '' },
      list: async () =>
        (await catalogs()).flatMap(([namespace, catalog]) =>
          Array.from(catalog.settings, ([subject, its]) => settings.strip().parse({ namespace, subject, ...its })),
        ),
      async check({ namespace, subject, ...settings }) {
        if (subject !== '') checkSubject(subject)
        ;(await copyOf(namespace)).apply({ type: 'settings', subject, settings })
      },
      put: async ({ namespace, subject, ...settings }) => (await schemas.in(namespace)).configure(subject, settings),
    }),
    schemas: kindOf(schema, {
      id: ['namespace', 'subject', 'version', 'schema', 'references', 'metadata', 'ruleSet'],
      defaults: { references: [], exact: false, deleted: false },
      list: async () =>
        (await catalogs()).flatMap(([namespace, catalog]) =>
          inOrder(catalog).map(({ isDeleted: deleted, forms, ...version }) =>
            schema.strip().parse({ namespace, ...version, exact: forms?.exact !== undefined, deleted }),
          ),
        ),
      isRemote: true,
      async find(given) {
        checkSubject(given.subject)
        return (await declare(given, await copyOf(given.namespace))) ? undefined : given
      },
      put: (wanted) => declare(wanted),
    }),
    requiredSchemas: kindOf(required, {
      id: ['namespace', 'name'],
      list: () =>
        Array.from(schemas.gate.required.keys(), (name) => ({ namespace: namespaceOf(name), name: nameOf(name) })),
      async check({ namespace, name }) {
        readableOf(namespace, name)
        if ((await copyOf(namespace)).versionsOf(subjectOf(name)).length === 0)
          throw optionError('name', `the subject ${subjectOf(name)} is neither in \`schemas\` nor in the cluster`)
      },
      put: ({ namespace, name }) => schemas.gate.require(readableOf(namespace, name), subjectOf(name)),
    }),
  }
}

/** Sorts by subject and version, except that each version follows those that it refers to. */
function inOrder(catalog: Catalog): Version[] {
  const ordered = new Set<Version>()
  const add = (each: Version | undefined) => {
    if (each === undefined || ordered.has(each)) return
    for (const { subject, version } of each.references) add(catalog.find(subject, version))
    ordered.add(each)
  }
  for (const subject of [...catalog.subjects.keys()].sort()) catalog.subjects.get(subject)?.forEach(add)
  return [...ordered]
}
