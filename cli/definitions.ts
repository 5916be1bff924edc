/** Reads a file of definitions, and names the line of a definition that is refused. */
import { setTimeout as sleep } from 'node:timers/promises'
import type { Document } from 'yaml'
import { applyDefinitions, GrapevineError, isError, type Peer } from '../node/index.ts'
import { isJson, parseExactly } from './document.ts'
import { tell } from './output.ts'
import { readTextFile } from './text.ts'

export interface DefinitionsFile {
  readonly definitions: unknown
  /** Adds the file and the line to an error about the definitions. Returns other errors as they are. */
  explain(error: unknown): unknown
}

export const definitionsDescription =
  'a file of definitions to apply before the start is complete, as for `grapevine apply`'

/** Applies the file for a peer that starts. Waits for as long as the other peers of a new cluster are missing. */
export async function applyAtStart(peer: Peer, { definitions, explain }: DefinitionsFile): Promise<void> {
  for (;;) {
    try {
      // An object may have been changed since the last start, and that must not keep the peer down.
      const { changes, imported } = await applyDefinitions({ peer, definitions, skipConflicts: true })
      for (const { section, name, reason } of changes) if (reason) tell(`skipped ${name} in ${section}: ${reason}`)
      for (const { what, name, reason } of imported?.skipped ?? []) tell(`skipped ${what} ${name}: ${reason}`)
      return
    } catch (error) {
      if (!isError(error) || !['NoMajority', 'ReadTimeout', 'ConfirmTimeout'].includes(error.code)) throw explain(error)
      tell(`the definitions wait for other peers: ${error.message}`)
      await sleep(1_000)
    }
  }
}

/** Rejects with `InvalidOption`. */
export async function readDefinitions(file: string): Promise<DefinitionsFile> {
  // The YAML parser does not accept a bare CR as a line break.
  const text = (await readTextFile(file)).replace(/\r\n?/g, '\n')
  const yaml = await import('yaml')
  const lines = new yaml.LineCounter()
  let parsed: Document | undefined
  const parse = () => {
    parsed ??= yaml.parseDocument(text, { lineCounter: lines, merge: true })
    return parsed
  }
  const refusal = (line: number | undefined, why: string, cause?: unknown) =>
    new GrapevineError('InvalidOption', `${file}${line ? `:${line}` : ''}: ${why}`, { option: 'definitions' }, cause)
  const fromYaml = () => {
    const document = parse()
    const [broken] = document.errors
    if (broken !== undefined) throw refusal(broken.linePos?.[0].line, broken.message.split(/ at line |\n/, 1)[0] ?? '')
    try {
      return document.toJS({ maxAliasCount: 10_000 })
    } catch (error) {
      throw refusal(undefined, (error as Error).message, error)
    }
  }
  const lineOf = (option: string) => {
    const document = parse()
    for (const path = option.split(/[[\].]+/).filter(Boolean); path.length > 0; path.pop()) {
      const parent = document.getIn(path.slice(0, -1), true)
      const pair = yaml.isMap(parent) ? parent.items.find(({ key }) => String(key) === path.at(-1)) : undefined
      const node = pair?.key ?? document.getIn(path, true)
      if (yaml.isNode(node) && node.range) return lines.linePos(node.range[0]).line
    }
    return undefined
  }
  return {
    // RabbitMQ's header bindings compare long numbers as strings. Its `x-` arguments stay numbers.
    definitions: isJson(text) ? parseExactly(text, (field) => !field.startsWith('x-')) : fromYaml(),
    explain(error) {
      if (!isError(error, 'InvalidOption')) return error
      const option = /→ at (\S+)/.exec(error.message)?.[1] ?? error.data.option
      return refusal(lineOf(option), error.message, error)
    },
  }
}
