/** Reads a file of definitions, and names the line of a definition that is refused. */
import { setTimeout as sleep } from 'node:timers/promises'
import { parseYaml, type YamlFile } from '../node/base/wire/yaml.ts'
import {
  applyDefinitions,
  type DefinitionChange,
  GrapevineError,
  isError,
  type Peer,
  type UserSummary,
} from '../node/index.ts'
import { isJson, parseExactly, withoutJsonComments } from './input/document.ts'
import { readTextFile } from './input/text.ts'
import { tell } from './output.ts'

export interface DefinitionsFile {
  readonly definitions: unknown
  /** Adds the file and the line to an error about the definitions. Returns other errors as they are. */
  explain(error: unknown): unknown
}

export const definitionsDescription =
  'a file of definitions to apply before the start is complete, as for `grapevine apply`'

/** Applies the file for a peer that starts. Waits for as long as the other peers of a new cluster are missing. */
export async function applyAtStart(peer: Peer, { definitions, explain }: DefinitionsFile): Promise<void> {
  const before = new Map((await peer.users.list()).map((user) => [user.name, user]))
  for (;;) {
    try {
      // An object may have been changed since the last start, and that must not keep the peer down.
      const { changes, imported } = await applyDefinitions({ peer, definitions, skipConflicts: true })
      for (const { section, name, reason } of changes) if (reason) tell(`skipped ${name} in ${section}: ${reason}`)
      for (const { what, name, reason } of imported?.skipped ?? []) tell(`skipped ${what} ${name}: ${reason}`)
      // An operator may have revoked a login since the last start, and must learn that it works again.
      for (const change of imported ? await importedLogins(peer, before) : changes) tellIfAccess(change)
      return
    } catch (error) {
      if (!isError(error) || !['NoMajority', 'ReadTimeout', 'ConfirmTimeout'].includes(error.code)) throw explain(error)
      tell(`the definitions wait for other peers: ${error.message}`)
      await sleep(1_000)
    }
  }
}

const accessNouns: Readonly<Record<string, string>> = {
  users: 'the user',
  permissions: 'the permissions of',
  acls: 'the ACL',
  tenants: 'the tenant',
}

function tellIfAccess({ section, action, name, namespace, fields }: DefinitionChange): void {
  if (accessNouns[section] === undefined || action === 'skip') return
  const words = [accessNouns[section], name, namespace && `in ${namespace}`, fields && `(${fields.join(', ')})`]
  tell(`the definitions ${action === 'create' ? 'created' : 'changed'} ${words.filter(Boolean).join(' ')}`)
}

/** An import of RabbitMQ's definitions only adds users and permissions, and reports only their numbers. */
async function importedLogins(peer: Peer, before: ReadonlyMap<string, UserSummary>): Promise<DefinitionChange[]> {
  return (await peer.users.list()).flatMap(({ name, rights }): DefinitionChange[] => {
    const had = before.get(name)?.rights.map(({ namespace }) => namespace)
    if (had === undefined) return [{ section: 'users', action: 'create', name }]
    const added = rights.filter(({ namespace }) => !had.includes(namespace))
    return added.map(({ namespace }) => ({ section: 'permissions', action: 'create', name, namespace }))
  })
}

const notJson = 'this is not valid JSON: check its commas, quotes and brackets'

/** Rejects with `InvalidOption`. */
export async function readDefinitions(file: string): Promise<DefinitionsFile> {
  const text = withoutJsonComments(await readTextFile(file))
  const yaml = await import('yaml')
  let parsed: YamlFile | undefined
  const parse = () => {
    parsed ??= parseYaml(yaml, text, { merge: true, syntaxError, refusal })
    return parsed
  }
  const refusal = (line: number | undefined, why: string, cause?: unknown) =>
    new GrapevineError('InvalidOption', `${file}${line ? `:${line}` : ''}: ${why}`, { option: 'definitions' }, cause)
  // The words of a YAML error mean nothing to the author of a JSON file.
  const syntaxError = /\.jsonc?$/i.test(file) ? notJson : undefined
  const fromYaml = () => {
    const { document } = parse()
    try {
      return document.toJS()
    } catch (error) {
      throw refusal(undefined, (error as Error).message, error)
    }
  }
  const lineOfOption = (option: string) => {
    const { document, lineOf } = parse()
    for (const path = option.split(/[[\].]+/).filter(Boolean); path.length > 0; path.pop()) {
      const parent = document.getIn(path.slice(0, -1), true)
      const pair = yaml.isMap(parent) ? parent.items.find(({ key }) => String(key) === path.at(-1)) : undefined
      const node = pair?.key ?? document.getIn(path, true)
      if (yaml.isNode(node)) return lineOf(node)
    }
    return undefined
  }
  return {
    // RabbitMQ's header bindings compare long numbers as strings. Its `x-` arguments stay numbers.
    definitions: isJson(text) ? parseExactly(text, (field) => !field.startsWith('x-')) : fromYaml(),
    explain(error) {
      if (!isError(error, 'InvalidOption')) return error
      const option = /→ at (\S+)/.exec(error.message)?.[1] ?? error.data.option
      return refusal(lineOfOption(option), error.message, error)
    },
  }
}
