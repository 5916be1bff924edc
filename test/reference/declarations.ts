/** Reads the declarations that a module exports, with their doc comments. */
import { readFileSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { parseSync } from 'rolldown/utils'

export interface Declaration {
  name: string
  file: string
  /** Markdown. Empty without a doc comment. */
  comment: string
  /** The source, without the bodies of functions and without private members. */
  signature: string
  members: { name: string; comment: string; type: string }[]
  /** The interfaces that this interface extends. */
  bases(): Declaration[]
}

const known = new Map<string, Declaration[]>()

export function exportsOf(file: string): Declaration[] {
  if (!known.has(file)) known.set(file, read(file))
  return known.get(file)
}

function read(file: string): Declaration[] {
  const text = readFileSync(file, 'utf8')
  const { program, comments } = parseSync(file, text)
  const from = ({ source }) => (source.value.startsWith('.') ? exportsOf(join(dirname(file), source.value)) : [])
  const importOf = (name) =>
    program.body.find((each) => each.source && each.specifiers?.some(({ local }) => local.name === name))
  const lookUp = (name) =>
    (importOf(name) ? from(importOf(name)) : exportsOf(file)).filter((each) => each.name === name)
  const source = { file, text, comments, lookUp }
  return program.body.flatMap((statement) => {
    if (statement.type === 'ExportAllDeclaration') return from(statement)
    if (statement.type !== 'ExportNamedDeclaration') return []
    if (statement.declaration) return [declarationOf(statement, source)]
    return statement.specifiers.map(({ local, exported }) => {
      const [found] = lookUp(local.name)
      if (!found) throw new Error(`${file}: the declaration of ${local.name} was not found`)
      return { ...found, name: exported.name }
    })
  })
}

function declarationOf(statement, source): Declaration {
  const node = statement.declaration
  const [variable] = node.declarations ?? []
  const members = variable ? (variable.init.expression ?? variable.init).properties : node.body?.body
  return {
    name: (variable ?? node).id.name,
    file: source.file,
    comment: markdownOf(commentBefore(statement, source)),
    signature: variable ? `const ${sourceOf(variable.id, source)}` : signatureOf(node, source),
    bases: () =>
      (node.extends ?? []).flatMap((base) => sourceOf(base, source).match(/\b[A-Z]\w+/g)).flatMap(source.lookUp),
    members: (members ?? [])
      .filter(({ key }) => key)
      .map((member) => ({
        name: member.key.name,
        comment: markdownOf(commentBefore(member, source)),
        type: member.typeAnnotation ? sourceOf(member.typeAnnotation.typeAnnotation, source) : '',
      })),
  }
}

function signatureOf(node, source): string {
  const headOf = (whole, body) => source.text.slice(whole.start, body?.start ?? whole.end).replace(/[\s=]+$/, '')
  if (node.params) return headOf(node, node.body)
  if (node.type === 'TSTypeAliasDeclaration') return sourceOf(node, source)
  const lines = node.body.body.flatMap((member) => {
    const comment = commentBefore(member, source)
    if (member.key?.type === 'PrivateIdentifier' || member.accessibility || comment.includes('@internal')) return []
    return [comment, headOf(member, member.type === 'MethodDefinition' ? member.value.body : member.value)]
      .filter(Boolean)
      .map((line) => `  ${line}`)
  })
  return [`${headOf(node, node.body)} {`, ...lines, '}'].join('\n')
}

const sourceOf = ({ start, end }, { text }) => text.slice(start, end)

function commentBefore(node, source): string {
  const last = source.comments.findLast(({ end }) => end <= node.start)
  const isAttached = last?.value.startsWith('*') && /^\n? *$/.test(source.text.slice(last.end, node.start))
  return isAttached ? sourceOf(last, source) : ''
}

function markdownOf(comment: string): string {
  return comment
    .slice(3, -2)
    .replace(/^ *\* ?/gm, '')
    .trim()
}
