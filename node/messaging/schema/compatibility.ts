/** Compares a new schema with the versions of its subject, as the subject's settings demand. */
import { limits } from '../../base/limits.ts'
import type { Compatibility } from '../../base/types.ts'
import type { Settings, Version } from './catalog.ts'
import { Budget, type Compiled, type Dialect, TooComplex } from './compiled.ts'
import type { Candidate } from './compiler.ts'
import { type Contract, propertyOf } from './contract.ts'

export interface Comparison {
  readonly candidate: Candidate
  readonly contract: Contract
  readonly settings: Settings
  /** Pulsar's dialect also has another default level, `full`. */
  readonly dialect?: Dialect | undefined
  /** Replaces the level in the settings. */
  readonly level?: Compatibility | undefined
  compile(version: Version): Promise<Compiled>
}

/** Returns the reasons why the candidate cannot follow these versions. */
export async function problemsAfter(versions: readonly Version[], comparison: Comparison): Promise<string[]> {
  const { candidate, contract, settings, dialect = 'standard' } = comparison
  if (settings.isFrozen && comparison.level === undefined && versions.length > 0)
    return ["Pulsar's strategy ALWAYS_INCOMPATIBLE allows no further version"]
  const reserved = settings.validateFields ? reservedProblems(comparison, versions.at(-1)) : []
  if (reserved.length > 0) return reserved.slice(0, limits.schemaReasonsMax)
  const level = comparison.level ?? settings.compatibility ?? (dialect === 'pulsar' ? 'full' : 'backward')
  const { compatibilityGroup: group } = settings
  const alike = versions.filter((each) => !group || propertyOf(each, group) === propertyOf(contract, group))
  const { compiled, forms } = candidate
  const budget = new Budget()
  const compare = (reader: Compiled, writer: Compiled, lead: string) =>
    problemsOf(reader, writer, budget, dialect).map((problem) => `${lead}: ${problem.slice(0, 500)}`)
  for (const version of level === 'none' ? [] : level.endsWith('transitive') ? alike.toReversed() : alike.slice(-1)) {
    if (version.print === candidate.print || version.forms?.normal === forms.normal) continue
    const earlier = await comparison.compile(version)
    const name = `version ${version.version}`
    if (earlier.kind !== compiled.kind) return [`${name} is of type ${earlier.kind}, not ${compiled.kind}`]
    const problems = [
      ...(level.startsWith('forward') ? [] : compare(compiled, earlier, `it cannot read values of ${name}`)),
      ...(level.startsWith('backward') ? [] : compare(earlier, compiled, `${name} cannot read its values`)),
    ]
    if (problems.length > 0) return problems.slice(0, limits.schemaReasonsMax)
  }
  return []
}

function problemsOf(reader: Compiled, writer: Compiled, budget: Budget, dialect: Dialect): string[] {
  try {
    return reader.problemsReading(writer, budget, dialect)
  } catch (error) {
    if (error instanceof TooComplex || error instanceof RangeError) return ['the schemas are too complex to compare']
    throw error
  }
}

function reservedProblems({ candidate, contract }: Comparison, latest: Contract = {}): string[] {
  const reservedBy = (each: Contract) =>
    new Set(
      propertyOf(each, 'confluent:reserved')
        ?.split(',')
        .map((name) => name.trim())
        .filter(Boolean),
    )
  const reserved = reservedBy(contract)
  const used = (candidate.compiled.fieldNames?.() ?? []).filter((name) => reserved.has(name))
  return [
    ...[...reservedBy(latest)]
      .filter((name) => !reserved.has(name))
      .map((name) => `field ${name} is no longer reserved`),
    ...used.map((name) => `field ${name} is reserved`),
  ]
}
