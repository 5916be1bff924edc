/** The generated pages are current and complete. */
import * as assert from 'uvu/assert'
import { pathOf } from '../../cli/help/example.ts'
import { actionsOf, grapevine } from '../../cli/program.ts'
import { prose } from '../../cli/reference/markdown.ts'
import { limits } from '../../node/base/limits.ts'
import { isGenerated, pages, textOf } from '../helper/manual.ts'
import { suite } from '../helper/suite.ts'
import { entryPoints, errorCodes, quantityOf } from './api.ts'
import { exportsOf } from './declarations.ts'
import { generatedPages } from './pages.ts'

const test = suite('reference')
const referenceText = textOf('docs/reference/commands.md')
const program = grapevine()
const commands = actionsOf(program)

function codeIn(text: string): string[] {
  return [...text.matchAll(/`([^`]+)`/g)].map(([, code = '']) => code)
}

function optionsOf(command): string[] {
  return command
    .createHelp()
    .visibleOptions(command)
    .flatMap(({ long }) => long ?? [])
}

/** The text of the reference from a heading to the next heading. */
function sectionOf(heading: string): string {
  return referenceText.split(/^#+ /m).find((section) => section.startsWith(`${heading}\n`)) ?? ''
}

/** The options in the first cells of a section's table. */
function optionRowsIn(section: string): string[] {
  return [...section.matchAll(/^\| `(--[\w-]+)/gm)].map(([, option = '']) => option)
}

test('the generated pages are up to date, and no other page has their mark', async () => {
  const generated = await generatedPages()
  for (const { path, text } of generated) assert.ok(textOf(path) === text, `${path} is stale: run \`npm run docs\``)
  assert.equal(
    pages.filter(isGenerated).map(({ path }) => path),
    generated.map(({ path }) => path).sort(),
  )
  assert.not.match(referenceText, 'see undefined')
})

test('each export and each error code has a doc comment', async () => {
  for (const { file } of entryPoints) {
    const names = exportsOf(file).map(({ name }) => name)
    assert.equal(
      Object.keys(await import(file)).filter((name) => !names.includes(name)),
      [],
    )
  }
  const all = [...entryPoints.flatMap(({ file }) => exportsOf(file)), ...errorCodes()]
  assert.equal(
    all.filter(({ comment }) => comment === '').map(({ name }) => name),
    [],
  )
})

test('each limit is listed, in the largest unit that divides it', () => {
  assert.equal(
    Object.keys(limits).filter((name) => !textOf('docs/reference/limits.md').includes(`\`${name}\`: `)),
    [],
  )
  const shown = Object.entries({ waitMs: 90_000, lingerMsMax: 0.5, fileBytesMax: 2 ** 26, idsPerMs: 60_000 })
  assert.equal(
    shown.map((each) => quantityOf(...each)),
    ['90 s', '0.5 ms', '64 MiB', '60,000'],
  )
})

test('the reference gives each command exactly the options that it has', () => {
  const [general, connection] = ['Shared options', 'Connection options'].map((name) => optionRowsIn(sectionOf(name)))
  for (const command of commands) {
    const path = pathOf(command)
    const section = sectionOf(`\`grapevine ${path}\``)
    const [shared = ''] = /^\[Shared options\].*/m.exec(section) ?? []
    const named = [...codeIn(shared), '--quiet', '--config', '--help']
    const told = [...optionRowsIn(section), ...named, ...(shared.includes('connection options') ? connection : [])]
    const unexplained = named.filter((option) => !general.includes(option))
    assert.equal(
      { path, options: told.sort(), unexplained },
      { path, options: optionsOf(command).sort(), unexplained: [] },
    )
  }
})

test('the pages about the command line have no option that no command has', () => {
  const options = [program, ...commands].flatMap(optionsOf)
  const told = `${textOf('docs/reference/command-line.md')}${referenceText}`.match(/(?<=`)--[\w-]+/g)
  assert.equal(
    told.filter((option) => !options.includes(option)),
    [],
  )
})

test('help text becomes Markdown that shows the same characters', () => {
  assert.is(prose("with --key, as in `a --b` or 'orders.*'"), "with `--key`, as in `a --b` or 'orders.\\*'")
})

test.run()
