/** One reference page for each gateway that has an `options.ts`. */
import { globSync } from 'node:fs'
import { basename, dirname, join } from 'node:path'
import { tableOf } from '../../cli/reference/markdown.ts'
import { OptionTable } from '../../node/gateway/kit/option-table.ts'

const root = join(import.meta.dirname, '../..')
const treatments = ['honoured', 'harmless', 'refused', 'unmet']

export async function optionPages() {
  const pages = []
  for (const file of globSync('node/gateway/*/options.ts', { cwd: root }).sort()) {
    const tables = Object.values(await import(join(root, file))).filter((each) => each instanceof OptionTable)
    if (tables.length === 0) continue
    const { system, version } = tables[0].heading
    pages.push({
      name: `options/${basename(dirname(file))}`,
      title: `Options of ${system} ${version}`,
      source: file,
      blocks: ['[Protocol options](../options.md) explains the treatments.', ...tables.map(sectionOf)],
    })
  }
  return pages
}

/** Options with the same treatment and note share a row. */
function sectionOf({ heading, rows }) {
  const lines = treatments.flatMap((treatment) => {
    const names = Object.keys(rows).filter((name) => rows[name].treatment === treatment)
    const alike = Map.groupBy(names, (name) => rows[name].note)
    return Array.from(alike, ([note, some]) => [some.map((name) => `\`${name}\``).join(', '), treatment, note])
  })
  return `## ${heading.title}\n\n${tableOf(['Option', 'Treatment', 'Note'], lines)}`
}
