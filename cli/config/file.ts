/** Parses the configuration file into a tree of entries. Each entry has its line number, for error messages. */
import { existsSync, readFileSync } from 'node:fs'
import { createRequire } from 'node:module'
import { homedir } from 'node:os'
import { join } from 'node:path'
import type { YAMLMap } from 'yaml'
import { parseYaml } from '../../node/base/wire/yaml.ts'
import { GrapevineError } from '../../node/index.ts'
import { withoutJsonComments } from '../input/document.ts'
import { textOf } from '../input/text.ts'

/** `texts` holds a single value, or the items of a list. */
export type Entry = { line: number } & (
  | { kind: 'section'; entries: ReadonlyMap<string, Entry> }
  | { kind: 'flag'; value: boolean }
  | { kind: 'texts'; texts: readonly string[] }
)

export interface ConfigFile {
  path: string
  entries: ReadonlyMap<string, Entry>
}

/** Used to load the YAML parser only if there is a file, because loading it is slow. */
const require = createRequire(import.meta.url)

/** Returns undefined if no file was given and the default file does not exist. Throws `InvalidOption`. */
export function readConfig(named: string | undefined): ConfigFile | undefined {
  const path = named ?? defaultPath()
  if (path === undefined || (named === undefined && !existsSync(path))) return undefined
  try {
    return { path, entries: entriesIn(textOf(readFileSync(path)), path) }
  } catch (error) {
    const { code, message } = error as NodeJS.ErrnoException
    if (error instanceof GrapevineError) throw error
    // The home directory may belong to another user, for example after `sudo -u`.
    if (named === undefined && code === 'EACCES') return undefined
    throw configError(`${path} cannot be read: ${message}`)
  }
}

function defaultPath(): string | undefined {
  try {
    return join(process.env.XDG_CONFIG_HOME || join(homedir(), '.config'), 'grapevine', 'config.yaml')
  } catch {
    // In a container, the user may be a numeric id without an account.
    return undefined
  }
}

function entriesIn(text: string, path: string): ReadonlyMap<string, Entry> {
  const yaml: typeof import('yaml') = require('yaml')
  const fail = (line: number, why: string) => configError(`${path}:${line}: ${why}`)
  const { document, lineOf } = parseYaml(yaml, withoutJsonComments(text), { refusal: fail })
  const textIn = (node: unknown, name: string, line: number): string => {
    if (yaml.isScalar(node) && typeof node.value === 'string') return node.value
    // Keeps the number as it was written, because 0123 and 1.0 may be names.
    if (yaml.isScalar(node) && typeof node.value === 'number') return node.source ?? String(node.value)
    throw fail(line, `\`${name}\` must be a string, a number, or a list of these`)
  }
  const entryOf = (node: unknown, name: string, line: number): Entry => {
    if (yaml.isMap(node)) return { kind: 'section', line, entries: entriesOf(node) }
    if (yaml.isSeq(node)) return { kind: 'texts', line, texts: node.items.map((item) => textIn(item, name, line)) }
    if (yaml.isScalar(node) && typeof node.value === 'boolean') return { kind: 'flag', line, value: node.value }
    if (!yaml.isScalar(node) || node.value === null) throw fail(line, `\`${name}\` has no value`)
    return { kind: 'texts', line, texts: [textIn(node, name, line)] }
  }
  const entriesOf = (map: YAMLMap): ReadonlyMap<string, Entry> =>
    new Map(
      map.items.map(({ key, value }) => {
        const line = lineOf(key) ?? 1
        const name = textIn(key, 'a key', line)
        return [name, entryOf(value, name, line)]
      }),
    )
  const { contents } = document
  if (contents === null || (yaml.isScalar(contents) && contents.value === null)) return new Map()
  if (!yaml.isMap(contents)) throw fail(lineOf(contents) ?? 1, 'give each option as `name: value`')
  return entriesOf(contents)
}

export function configError(sentence: string): GrapevineError<'InvalidOption'> {
  return new GrapevineError('InvalidOption', sentence, { option: 'config' })
}
