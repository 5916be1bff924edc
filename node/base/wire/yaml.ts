/**
 * Parses the YAML of definitions, configuration files and scenarios. It refuses unknown tags, and aliases that expand
 * beyond the limits. Its errors quote no values, because a value may be a password.
 */
import type * as Yaml from 'yaml'
import { limits } from '../limits.ts'

type Library = Omit<typeof Yaml, 'default'>

export interface YamlOptions {
  /** Whether `<<` merges maps. */
  merge?: boolean
  /** Replaces the library's words for a syntax error. */
  syntaxError?: string | undefined
  refusal(line: number, why: string): Error
}

export interface YamlFile {
  /** Each alias has been replaced with the node of its anchor. */
  document: Yaml.Document
  lineOf(node: unknown): number | undefined
}

/** The caller passes the library, because loading it is slow. Throws the error of `refusal`. */
export function parseYaml(yaml: Library, given: string, { merge, syntaxError, refusal }: YamlOptions): YamlFile {
  // The library does not accept a bare CR as a line break.
  const text = given.replace(/\r\n?/g, '\n')
  refusePasted(yaml, text, refusal)
  const lineCounter = new yaml.LineCounter()
  // The library takes quadratic time to compare keys and to resolve aliases, so `Expansion` does both.
  const options = { lineCounter, uniqueKeys: false, prettyErrors: false, logLevel: 'error' } as const
  const document = yaml.parseDocument(text, { ...options, ...(merge && { merge }) })
  const isAboutTag = ({ code }: Yaml.YAMLError) => code === 'TAG_RESOLVE_FAILED' || code === 'BAD_COLLECTION_TYPE'
  const broken = document.errors[0] ?? document.warnings.find(isAboutTag)
  if (broken !== undefined) {
    const why = isAboutTag(broken) ? unknownTag : broken.message.replace(/(?<=\w): .*|\n.*/s, '')
    throw refusal(lineCounter.linePos(broken.pos[0]).line, syntaxError ?? why)
  }
  const lineOf = (node: unknown) =>
    yaml.isNode(node) && node.range ? lineCounter.linePos(node.range[0]).line : undefined
  new Expansion(yaml, (node, why) => refusal(lineOf(node) ?? 1, why)).of(document.contents)
  return { document, lineOf }
}

const unknownTag = 'the tag is unknown or does not fit its value: remove the tag, or put a text with ! in quotes'

/** No-break, typographic and invisible spaces, which YAML reads as letters. */
const oddSpace = '[\\u00a0\\u2000-\\u200b\\u202f\\u205f\\u2060\\u3000\\ufeff]'

/** What a web page or a word processor leaves in an unquoted text. A match begins with the character to report. */
const pastings: readonly (readonly [RegExp, string])[] = [
  [/^```/, 'remove the code fence (```), which is Markdown'],
  [
    new RegExp(`(?<=^-?|:)${oddSpace}|${oddSpace}(?=$|\\n|#)|${oddSpace}(?<=\\n *-?.)`),
    'replace the no-break or invisible space CODE with a plain space, or put the text in quotes',
  ],
  [/^[\u2018\u2019\u201c-\u201e]/, 'replace the typographic quote CODE with " or \', or put the text in quotes'],
  [
    /[\u2013\u2014\u2022](?<=(?:^|\n *).)\s/,
    'replace the typographic dash or bullet CODE with -, or put the text in quotes',
  ],
]

/** Such a text looks right, but gives a puzzling error, or silently becomes part of a name. */
function refusePasted(yaml: Library, text: string, refusal: YamlOptions['refusal']): void {
  if (!/[^ -~\s]|[^\S \t\n]|```/.test(text)) return
  let line = 1
  let isScalar = false
  let isInBlock = false
  for (const token of new yaml.Lexer().lex(text)) {
    for (const [pattern, advice] of isScalar && !isInBlock ? pastings : []) {
      const found = pattern.exec(token)
      if (found === null) continue
      const code = found[0].charCodeAt(0).toString(16).toUpperCase().padStart(4, '0')
      throw refusal(line + breaksIn(token.slice(0, found.index)), advice.replace('CODE', `U+${code}`))
    }
    // The lexer announces each unquoted text with a mark. After a header such as `|`, that text is a block.
    isInBlock = isScalar ? false : isInBlock || yaml.CST.tokenType(token) === 'block-scalar-header'
    isScalar = token === yaml.CST.SCALAR
    line += breaksIn(token)
  }
}

function breaksIn(text: string): number {
  return text.split('\n').length - 1
}

interface Expanded {
  readonly node: unknown
  bytes: number
  depth: number
}

/** Replaces aliases, and measures the result without making the copies. */
class Expansion {
  readonly #yaml: Library
  readonly #refusal: (node: unknown, why: string) => Error
  readonly #anchors = new Map<string, Expanded>()
  readonly #open = new Set<Expanded>()
  #addedBytes = 0

  constructor(yaml: Library, refusal: (node: unknown, why: string) => Error) {
    this.#yaml = yaml
    this.#refusal = refusal
  }

  of(node: unknown): Expanded {
    const { isAlias, isScalar, isCollection, isPair, isMap } = this.#yaml
    if (isAlias(node)) return this.#resolve(node)
    const whole = { node, bytes: limits.yamlNodeBytes + (isScalar(node) ? (node.source?.length ?? 0) : 0), depth: 0 }
    if ((isScalar(node) || isCollection(node)) && node.anchor) this.#anchors.set(node.anchor, whole)
    if (!isCollection(node)) return whole
    const add = (child: unknown) => {
      const part = this.of(child)
      whole.bytes += part.bytes
      whole.depth = Math.max(whole.depth, part.depth + 1)
      return part.node
    }
    this.#open.add(whole)
    node.items = node.items.map((item) =>
      isPair(item) ? Object.assign(item, { key: add(item.key), value: add(item.value) }) : add(item),
    )
    this.#open.delete(whole)
    if (isMap(node)) this.#checkKeys(node)
    return whole
  }

  #resolve(alias: Yaml.Alias): Expanded {
    const found = this.#anchors.get(alias.source)
    if (found === undefined)
      throw this.#refusal(alias, 'Unresolved alias: set its anchor first, or put a text with * in quotes')
    if (this.#open.has(found)) throw this.#refusal(alias, 'an alias is inside its own anchor')
    this.#addedBytes += found.bytes
    if (this.#addedBytes > limits.yamlAliasBytesMax || found.depth > limits.yamlAliasDepthMax)
      throw this.#refusal(alias, 'the aliases expand to too much data: use fewer aliases inside anchors')
    return found
  }

  #checkKeys({ items }: Yaml.YAMLMap): void {
    const seen = new Set<unknown>()
    for (const { key } of items) {
      if (!this.#yaml.isScalar(key)) continue
      if (seen.has(key.value)) throw this.#refusal(key, 'Map keys must be unique')
      seen.add(key.value)
    }
  }
}
