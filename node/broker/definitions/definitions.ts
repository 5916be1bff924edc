/**
 * Exports the objects of the cluster as definitions, and applies such definitions. All definitions are checked before
 * the first change. Applying never deletes, and leaves the omitted settings as they are. See docs/start/definitions.md.
 */

import { type ErrorCode, GrapevineError, isError, optionError } from '../../base/errors.ts'
import { limits } from '../../base/limits.ts'
import type { ApplyOptions, DefinitionChange } from '../../base/types.ts'
import { checkNamespace } from '../../base/validate.ts'
import { defaultNamespace } from '../../base/wire/namespace.ts'
import { namespaceKinds, userKinds } from './access.ts'
import { upgradedExport } from './format-1.ts'
import { forwardingKinds } from './forwarding.ts'
import { Conflict, conflict, type Defined, type DefinitionParts, type Kind, type Lookup } from './kind.ts'
import { logKinds } from './logs.ts'
import { pushKinds } from './pushes.ts'
import { queueKinds } from './queues.ts'
import { routingKinds } from './routing.ts'
import { scheduleKinds } from './schedules.ts'
import { schemaKinds } from './schemas.ts'

const format = 2
/** The sections in which `Lookup` searches. */
const referenced = ['queues', 'exchanges', 'logs', 'users']

interface Step {
  readonly change: DefinitionChange
  put(): Promise<unknown>
}

/** The order is that of applying. Users come last, because the first user ends anonymous logins. */
async function kindsOf(parts: DefinitionParts): Promise<Record<string, Kind>> {
  await parts.users.accounts.ready()
  await parts.view.refresh()
  const objects = [namespaceKinds, queueKinds, pushKinds, routingKinds, logKinds, schemaKinds]
  const all = [...objects, forwardingKinds, scheduleKinds, userKinds]
  return Object.assign({}, ...all.map((kinds) => kinds(parts)))
}

export async function exportAll(parts: DefinitionParts): Promise<Defined> {
  const exported: Defined = { format }
  for (const [section, kind] of Object.entries(await kindsOf(parts))) {
    const usual: Defined = { namespace: defaultNamespace, ...kind.defaults }
    const short = (each: Defined) =>
      Object.entries(each).filter(([field, value]) => !(field in usual) || canonical(value) !== canonical(usual[field]))
    const all = (await kind.list()).map((each) => [keyOf(kind, each), Object.fromEntries(short(each))] as const)
    // A schema must follow the schemas that it refers to.
    if (section !== 'schemas') all.sort(([one], [other]) => (one < other ? -1 : 1))
    if (all.length > 0) exported[section] = all.map(([, each]) => each)
  }
  return JSON.parse(JSON.stringify(exported))
}

/** Rejects with `InvalidOption`, whose `option` is a path such as `queues[2].name`, if the definitions are at fault. */
export async function applyAll(
  parts: DefinitionParts,
  { definitions: given, dryRun, skipConflicts }: Omit<ApplyOptions, 'peer'>,
): Promise<DefinitionChange[]> {
  const kinds = await kindsOf(parts)
  const sections = sectionsIn(given, Object.keys(kinds))
  const known = new Map<string, Map<string, Defined>>()
  const lookup: Lookup = (section, id) => known.get(section)?.get(keyOf(kinds[section] as Kind, id))
  const stages: Step[][] = []
  for (const [section, kind] of Object.entries(kinds)) {
    if (!sections[section]?.length && !referenced.includes(section)) continue
    const own = new Map((kind.isRemote ? [] : await kind.list()).map((each) => [keyOf(kind, each), each]))
    known.set(section, own)
    const planner = { section, kind, own, lookup, skipConflicts, seen: new Set<string>() }
    const steps: Step[] = []
    for (const [at, each] of (sections[section] ?? []).entries()) {
      const step = await stepOf(planner, each).catch((error) => Promise.reject(located(`${section}[${at}]`, error)))
      if (step !== undefined) steps.push(step)
    }
    const size = section === 'schemas' ? 1 : limits.importedAtOnce
    for (let at = 0; at < steps.length; at += size) stages.push(steps.slice(at, at + size))
  }
  // Definitions that change nothing need no majority, or a peer could not start in order to repair its cluster.
  if (!dryRun && stages.flat().some(({ change }) => change.action !== 'skip')) await parts.view.current()
  if (!dryRun) for (const stage of stages) await run(stage)
  return stages.flat().map(({ change }) => change)
}

function sectionsIn(given: unknown, names: readonly string[]): Record<string, unknown[] | undefined> {
  const valid = `the sections are ${names.join(', ')}`
  if (typeof given !== 'object' || given === null || Array.isArray(given))
    throw optionError('definitions', `the definitions must be a map of sections: ${valid}`)
  // Keys that begin with `x-` can hold YAML's anchors.
  const { format: its = format, ...sections } = upgradedExport(given as Defined)
  if (its !== format) throw optionError('format', `format: this release reads formats up to ${format}`)
  for (const [name, list] of Object.entries(sections).filter(([name]) => !name.startsWith('x-'))) {
    if (!names.includes(name)) throw optionError(name, `${name} is not a section: ${valid}`)
    if (list !== null && !Array.isArray(list)) throw optionError(name, `${name} must be a list`)
  }
  return sections as Record<string, unknown[]>
}

interface Planner {
  readonly section: string
  readonly kind: Kind
  readonly own: Map<string, Defined>
  readonly seen: Set<string>
  readonly lookup: Lookup
  readonly skipConflicts: boolean | undefined
}

/** Returns undefined if the object is as defined. */
async function stepOf(
  { section, kind, own, seen, lookup, skipConflicts }: Planner,
  entry: unknown,
): Promise<Step | undefined> {
  const given = parsed(kind, entry)
  const key = keyOf(kind, given)
  if (seen.has(key)) throw optionError('', 'it is defined twice')
  seen.add(key)
  const listed = kind.find === undefined ? own.get(key) : await kind.find(given, own.get(key))
  const current = listed && { ...kind.defaults, ...listed }
  const differs = (field: string) => canonical(given[field]) !== canonical(current?.[field])
  const fields = Object.keys(given).filter((field) => !kind.initial?.includes(field) && differs(field))
  if (current !== undefined && fields.length === 0) return undefined
  const fixed = current && kind.fixed?.(current).find((field) => fields.includes(field))
  const wanted = { ...kind.defaults, ...current, ...given }
  const named = kind.id.filter((field) => field !== 'namespace').map((field) => given[field])
  const name = named.filter((part) => part !== '' && ['string', 'number'].includes(typeof part)).join(' ')
  const change: DefinitionChange = {
    section,
    ...(typeof given.namespace === 'string' && { namespace: given.namespace }),
    name: section === 'schemas' ? String(given.subject) : name,
    ...(current === undefined ? { action: 'create' } : { action: 'change', fields }),
  }
  try {
    if (fixed !== undefined)
      throw conflict(fixed, `it exists with ${JSON.stringify(current?.[fixed]) ?? 'none'}, which cannot be changed`)
    await kind.check?.(wanted, current, lookup, fields)
  } catch (error) {
    if (!skipConflicts || !(error instanceof Conflict)) throw error
    const reason = `${error.data.option}: ${error.message}`
    return { change: { ...change, action: 'skip', reason }, put: async () => {} }
  }
  own.set(key, wanted)
  return { change, put: () => kind.put(wanted, current, fields) }
}

function parsed({ shape }: Kind, entry: unknown): Defined {
  const { data, error } = shape.safeParse(entry)
  if (data !== undefined) {
    if (data.namespace !== undefined) checkNamespace(data.namespace as string)
    return Object.fromEntries(Object.entries(data).filter(([, value]) => value !== undefined))
  }
  const issue = error.issues.find(({ code }) => code === 'unrecognized_keys') ?? error.issues[0]
  if (issue?.code === 'unrecognized_keys')
    throw optionError([...issue.path, issue.keys[0]].join('.'), 'it is not a setting')
  const why = String(issue?.message).replace(/^Invalid \w+: /, '')
  const advice = /expected string, received (number|boolean|null)/.test(why) ? ': put the text in quotes' : ''
  throw optionError(issue?.path.join('.') ?? '', why.endsWith('received undefined') ? 'it is missing' : why + advice)
}

const faults: readonly ErrorCode[] = [
  'InvalidOption',
  'InvalidTopic',
  'InvalidSelector',
  'InvalidSchema',
  'IncompatibleSchema',
  'SchemaRefused',
  'NoSchema',
]

function located(place: string, error: unknown): unknown {
  if (!isError(error) || !faults.includes(error.code)) return error
  const option = isError(error, 'InvalidOption') && error.data.option ? `${place}.${error.data.option}` : place
  return new GrapevineError('InvalidOption', `${option}: ${error.message}`, { option }, error)
}

async function run(stage: readonly Step[]): Promise<void> {
  for (const [at, result] of (await Promise.allSettled(stage.map((step) => step.put()))).entries()) {
    if (result.status === 'fulfilled') continue
    const { reason } = result
    if (!isError(reason)) throw reason
    const { section, name } = (stage[at] as Step).change
    const sentence = `the definitions were applied up to ${name} in ${section}, and can be applied again: ${reason.message}`
    throw new GrapevineError(reason.code, sentence, reason.data, reason)
  }
}

function keyOf({ id }: Kind, defined: Defined): string {
  return canonical(id.map((field) => defined[field]))
}

/** The order of keys does not count, and neither does the difference between false and absent. */
function canonical(value: unknown): string {
  const sorted = (_: string, each: unknown) =>
    typeof each === 'object' && each !== null && !Array.isArray(each)
      ? Object.fromEntries(Object.entries(each).sort(([one], [other]) => (one < other ? -1 : 1)))
      : each
  return JSON.stringify(value ?? false, sorted)
}
