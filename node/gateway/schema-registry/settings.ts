/** The routes below `/config` and `/mode`. */
import type { Settings } from '../../broker/scope-schemas.ts'
import { configFields, levelName, modeFields } from './options.ts'
import { fail, parsed, type Request, refuseIfStrict } from './request.ts'

const modes = {
  READWRITE: 'read-write',
  READONLY: 'read-only',
  READONLY_OVERRIDE: 'read-only',
  IMPORT: 'import',
} as const
const configNames = Object.keys(configFields.rows) as (keyof typeof configFields.rows)[]
const noConfig: Settings = Object.fromEntries(configNames.map((name) => [name, undefined]))
const noMode: Settings = { mode: undefined, isModeForced: undefined }

/** The change that removes all settings of this API. */
export const noSettings: Settings = { ...noConfig, ...noMode }

export async function answerForSettings(request: Request): Promise<unknown> {
  const { schemas, method, path, query } = request
  const [kind, subject] = path
  const isMode = kind === 'mode'
  if (path.length > 2) fail(404, 'HTTP 404 Not Found')
  if (!['GET', 'PUT', 'DELETE'].includes(method)) fail(405, 'HTTP 405 Method Not Allowed')
  const { own, all } = await schemas.settings(subject)
  if (method !== 'GET' && !isMode && all.mode === 'read-only')
    refuseIfStrict(request, 42205, 'a change of settings in the mode READONLY', 'Change the mode first.')
  if (method === 'PUT') return isMode ? putMode(request, all) : putConfig(request)
  const isInherited = method === 'GET' && query.defaultToGlobal === true
  if (
    subject !== undefined &&
    !isInherited &&
    (isMode ? own.mode === undefined : Object.keys(configOf(own)).length === 0)
  ) {
    if (method === 'DELETE') fail(40401, `Subject '${subject}' not found.`)
    fail(
      isMode ? 40409 : 40408,
      `Subject '${subject}' does not have subject-level ${isMode ? 'mode' : 'compatibility'} configured`,
    )
  }
  if (method === 'DELETE') await schemas.configure(subject, isMode ? noMode : noConfig)
  if (isMode) return { mode: modeName(isInherited ? all : own) }
  const { compatibility: _, ...others } = configOf(isInherited ? all : own)
  return { ...others, compatibilityLevel: levelName(all.compatibility) }
}

async function putConfig({ schemas, unmet, path: [, subject], body }: Request): Promise<unknown> {
  const given = Object.entries(parsed(configFields, body, unmet, 422))
  const change: Settings = Object.fromEntries(
    given.map(([name, value]) => [name, value === '' ? undefined : (value ?? undefined)]),
  )
  await schemas.configure(subject, 'compatibility' in change ? { ...change, isFrozen: undefined } : change)
  const config = configOf({ ...(await schemas.settings(subject)).own, ...change })
  return { ...config, compatibility: config.compatibility && levelName(config.compatibility) }
}

async function putMode(request: Request, before: Settings): Promise<unknown> {
  const { schemas, unmet, path, query, body } = request
  const [subject, { mode }] = [path[1], parsed(modeFields, body, unmet, 42204)]
  if (mode === undefined) fail(42204, 'Invalid mode')
  if (mode === 'IMPORT' && before.mode !== 'import' && !query.force) {
    const existing = await (subject === undefined ? schemas.subjects() : schemas.versions(subject))
    if (existing.length > 0) refuseIfStrict(request, 42205, 'the mode IMPORT for existing subjects', 'Add force=true.')
  }
  await schemas.configure(
    subject,
    mode === null ? noMode : { mode: modes[mode], isModeForced: mode === 'READONLY_OVERRIDE' || undefined },
  )
  return { mode }
}

function configOf(settings: Settings): Settings {
  return Object.fromEntries(
    configNames.filter((name) => settings[name] !== undefined).map((name) => [name, settings[name]]),
  )
}

function modeName({ mode = 'read-write', isModeForced }: Settings): string {
  return mode === 'read-only' && isModeForced ? 'READONLY_OVERRIDE' : mode.toUpperCase().replace('-', '')
}
