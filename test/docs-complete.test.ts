/** Each command, option and exported name has one place in the docs: a heading or the first cell of a table. */
import { globSync, readFileSync } from 'node:fs'
import { dirname, join } from 'node:path'
import type { Command } from 'commander'
import * as assert from 'uvu/assert'
import { pathOf } from '../cli/example.ts'
import { isOldSpelling } from '../cli/old/spellings.ts'
import { actionsOf, grapevine } from '../cli/program.ts'
import { suite } from './helper/suite.ts'

const root = join(import.meta.dirname, '..')
/** These pages are about the code: they list its folders and tools. */
const aboutCode = ['docs/architecture.md', 'docs/contributing.md']
const reference = 'docs/commands.md'
const referenceText = readFileSync(join(root, reference), 'utf8')

interface Entry {
  page: string
  /** Code in the heading or the first cell, such as `grapevine sub TOPIC` or `--count N`. */
  names: string[]
}

const pages = ['README.md', ...globSync('docs/*.md', { cwd: root }).sort()].filter((page) => !aboutCode.includes(page))
const entries = pages.flatMap((page): Entry[] => {
  const text = readFileSync(join(root, page), 'utf8').replace(/^```.*?^```/gms, '')
  return [...text.matchAll(/^(?:#+ (.*)|\| (.*?) \|(.*))$/gm)].map(([, heading, cell]) => ({
    page,
    names: codeIn(heading ?? cell ?? ''),
  }))
})

function codeIn(text: string): string[] {
  return [...text.matchAll(/`([^`]+)`/g)].map(([, code = '']) => code)
}

/** Arguments may follow a name: `--count N`, `isError(error, code)`, `grapevine sub TOPIC`. */
function placesOf(name: string): Entry[] {
  return entries.filter(({ names }) =>
    names.some((code) => code.startsWith(name) && /^(?:$|\(| [^a-z])/.test(code.slice(name.length))),
  )
}

/** One line for each name that has no place in the docs, or several. */
function misplaced(names: readonly string[]): string[] {
  return names.flatMap((name) => {
    const places = placesOf(name).map(({ page }) => page)
    return places.length === 1 ? [] : [`${name}: ${places.join(', ') || 'nowhere'}`]
  })
}

function optionsOf(command: Command): string[] {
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

/** The names that a module exports, types included. */
function exportsOf(file: string): string[] {
  const text = readFileSync(file, 'utf8')
  const declared = /^export (?:async )?(?:function|class|const|interface|type) (\w+)/gm
  const listed = [...text.matchAll(/^export (?:type )?\{([^}]*)\}/gm)].flatMap(([, list = '']) => list.split(','))
  const passedOn = [...text.matchAll(/^export (?:type )?\* from '(.*)'/gm)]
  return [
    ...[...text.matchAll(declared)].map(([, name = '']) => name),
    ...listed.map((name) => name.trim().replace(/^type /, '')).filter(Boolean),
    ...passedOn.flatMap(([, from = '']) => exportsOf(join(dirname(file), from))),
  ]
}

const test = suite('docs-complete')
const program = grapevine()
const commands = actionsOf(program).filter((command) => !isOldSpelling(pathOf(command)))
const options = [...new Set([program, ...commands].flatMap(optionsOf))]

test('each command, and each old spelling, has one place in the docs', () => {
  const paths = actionsOf(program).map(pathOf)
  assert.ok(paths.length > 20)
  assert.equal(misplaced(paths.map((path) => `grapevine ${path}`)), [])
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

test('each option has its place in the reference, and on no other page', () => {
  assert.ok(options.length > 50)
  for (const option of options) {
    const places = [...new Set(placesOf(option).map(({ page }) => page))]
    assert.equal({ option, places }, { option, places: [reference] })
  }
})

test('the pages about the command line have no option that no command has', () => {
  const told = ['docs/command-line.md', reference].flatMap((page) => [
    ...readFileSync(join(root, page), 'utf8').matchAll(/`(--[\w-]+)/g),
  ])
  assert.equal(
    told.map(([, option = '']) => option).filter((option) => !options.includes(option)),
    [],
  )
})

for (const [name, door] of [
  ['grapevine', 'node/index.ts'],
  ['grapevine/testing', 'node/testing.ts'],
  ['grapevine/sim', 'sim/index.ts'],
  ['grapevine/sqs', 'node/sqs.ts'],
  ['grapevine/amqp', 'node/amqp.ts'],
  ['grapevine/kafka', 'node/kafka.ts'],
  ['grapevine/stomp', 'node/stomp.ts'],
  ['grapevine/openwire', 'node/openwire.ts'],
  ['grapevine/mqtt', 'node/mqtt.ts'],
  ['grapevine/pulsar', 'node/pulsar.ts'],
  ['grapevine/pulsar-admin', 'node/pulsar-admin.ts'],
  ['grapevine/schema-registry', 'node/schema-registry.ts'],
] as const)
  test(`each name that ${name} exports has one place in the docs`, async () => {
    const file = join(root, door)
    const names = exportsOf(file)
    const values = Object.keys(await import(file))
    assert.equal(
      values.filter((value) => !names.includes(value)),
      [],
    )
    assert.equal(misplaced(names), [])
  })

test.run()
