/** The references of exports, error codes and limits, from the doc comments. */
import { globSync } from 'node:fs'
import { basename, join } from 'node:path'
import { prose, tableOf } from '../../cli/reference/markdown.ts'
import { limits } from '../../node/base/limits.ts'
import manifest from '../../package.json' with { type: 'json' }
import { exportsOf } from './declarations.ts'

const root = join(import.meta.dirname, '../..')
const oneLine = (text: string) => text.replace(/\s+/g, ' ')

export const entryPoints = Object.entries(manifest.exports)
  .filter(([, target]) => target.default)
  .map(([path, target]) => ({
    name: join('grapevine', path),
    file: join(root, target.default.replace(/dist\/(.*)\.js/, '$1.ts')),
  }))

export const errorCodes = () =>
  exportsOf(join(root, 'node/base/errors.ts')).find(({ name }) => name === 'ErrorData').members

export function apiBlocks(): string[] {
  const shown = new Set()
  const blocksOf = ({ name, comment, signature }) => {
    if (shown.has(name)) return []
    shown.add(name)
    const code = name === 'ErrorData' ? 'See [Error codes](errors.md).' : `\`\`\`typescript\n${signature}\n\`\`\``
    return [`### \`${name}\``, comment, code].filter(Boolean)
  }
  const sections = entryPoints.flatMap(({ name, file }) => {
    const all = exportsOf(file).toSorted((a, b) => a.name.localeCompare(b.name, 'en'))
    const index = all.map(({ name }) => `[\`${name}\`](#${name.toLowerCase()})`).join(', ')
    return [`## \`${name}\``, index, ...all.flatMap(blocksOf)]
  })
  const ancestorsOf = ({ bases }) => bases().flatMap((base) => [base, ...ancestorsOf(base)])
  const ancestors = entryPoints.flatMap(({ file }) => exportsOf(file)).flatMap(ancestorsOf)
  return [
    'This page lists every export. Points in time are milliseconds since 1970. Begin with the [JavaScript API](javascript-api.md).',
    entryPoints.map(({ name }) => `[\`${name}\`](#${name.replace('/', '')})`).join(', '),
    ...sections,
    '## Inherited types',
    'The types above extend these types, which are not exported.',
    ...ancestors.flatMap(blocksOf),
  ]
}

export function errorBlocks(): string[] {
  const fieldsOf = (type) => [...type.matchAll(/(\w+)\??:/g)].map(([, name]) => `\`${name}\``).join(', ')
  const rows = errorCodes().map(({ name, comment, type }) => [`\`${name}\``, prose(oneLine(comment)), fieldsOf(type)])
  return [
    'The JavaScript API, the HTTP API and `--json` report these codes. [Troubleshooting](../operate/troubleshooting.md) has remedies.',
    tableOf(['Code', 'Meaning', 'Fields of `data`'], rows.sort()),
  ]
}

export function limitBlocks(): string[] {
  const sections = globSync(join(root, 'node/base/limits/*.ts'))
    .sort()
    .flatMap(exportsOf)
    .filter(({ members }) => members.length > 0)
    .flatMap(({ file, members }) => [
      `## ${basename(file, '.ts')}`,
      tableOf(['Limit', 'Meaning'], limitRowsOf(members)),
    ])
  return [
    'These are the limits, timeouts and defaults of a peer. "Guess" marks a value without a measurement.',
    ...sections,
  ]
}

/** A comment covers the limits up to the next comment. */
function limitRowsOf(members): string[][] {
  const rows = []
  for (const { name, comment } of members) {
    const limit = `\`${name}\`: ${quantityOf(name, limits[name])}`
    if (comment === '' && rows.length > 0) rows.at(-1)[0] += `<br>${limit}`
    else rows.push([limit, prose(oneLine(comment))])
  }
  return rows
}

const durations = { d: 86_400_000, h: 3_600_000, min: 60_000, s: 1_000, ms: 1 }
const sizes = { GiB: 2 ** 30, MiB: 2 ** 20, KiB: 2 ** 10, B: 1 }

export function quantityOf(name: string, value: unknown): string {
  if (typeof value !== 'number') return `\`${JSON.stringify(value)}\``
  const units = Object.entries(
    /(?<!Per)Ms(Max|Min)?$/.test(name) ? durations : /[Bb]ytes/.test(name) ? sizes : { '': 1 },
  )
  const [unit, size] = units.find(([, size]) => value >= size && value % size === 0) ?? units.at(-1)
  return `${(value / size).toLocaleString('en', { maximumFractionDigits: 6 })} ${unit}`.trim()
}
