import { dirname, join, resolve } from 'node:path'
import type { Command, Option } from 'commander'
import { homeFolder } from '../../node/cluster/secret/account.ts'
import { pathOf } from '../help/example.ts'
import { type ConfigFile, configError, type Entry } from './file.ts'
import { parseTexts } from './value.ts'

type Entries = ReadonlyMap<string, Entry>

const notInFile = ['--config', '--version']
/** These commands ignore the top-level value of these options, because the top-level value has another meaning. */
const ownOptions: Readonly<Record<string, readonly string[]>> = {
  up: ['--api'],
  dev: ['--data', '--serve', '--peers', '--seed'],
  'topic create': ['--keep', '--max-age', '--max-bytes'],
  'topic set': ['--keep', '--max-age', '--max-bytes'],
  'queue create': ['--max-bytes'],
  'queue set': ['--max-bytes'],
  'log set': ['--max-age', '--max-bytes'],
}

/**
 * The values in a configuration file that apply to one command: those in the section of the verb, then those in the
 * section of the noun, then the top-level values.
 */
export class FileOptions {
  readonly #path: string
  /** The most specific section comes first. */
  readonly #sections: readonly Entries[]
  readonly #ownOptions: readonly string[]

  /** Throws `InvalidOption` if anything in the file is wrong, even in the section of another command. */
  constructor({ path, entries }: ConfigFile, acting: Command) {
    this.#path = path
    this.#ownOptions = ownOptions[pathOf(acting)] ?? []
    const [noun = '', verb] = pathOf(acting).split(' ')
    const ofNoun = sectionIn(entries, noun)
    this.#sections = [...(verb === undefined ? [] : [sectionIn(ofNoun, verb)]), ofNoun, entries]
    this.#check(programOf(acting), entries)
  }

  has(option: Option): boolean {
    return this.#entryOf(option) !== undefined
  }

  valueOf(option: Option): unknown {
    const entry = this.#entryOf(option)
    return entry && this.#read(option, entry)
  }

  #entryOf(option: Option): Entry | undefined {
    const isOwn = this.#ownOptions.includes(option.long ?? '')
    const sections = isOwn ? this.#sections.slice(0, -1) : this.#sections
    const entries = sections.map((section) => section.get(nameOf(option)))
    return entries.find((entry) => entry !== undefined && entry.kind !== 'section')
  }

  #read(option: Option, entry: Entry): unknown {
    const name = nameOf(option)
    const refusal = (why: string) => this.#refusal(entry.line, `\`${name}\`: ${why}`)
    if (option.required || option.optional) {
      if (entry.kind !== 'texts') throw refusal('the value must be a string or a number')
      const texts = option.long === '--data' ? entry.texts.map((text) => this.#folder(text, refusal)) : entry.texts
      return parseTexts(option, texts, refusal)
    }
    if (entry.kind !== 'flag') throw refusal('the value must be true or false')
    return entry.value !== option.negate
  }

  #folder(text: string, refusal: (why: string) => Error): string {
    if (!/^~(?=\/|$)/.test(text)) return resolve(dirname(this.#path), text)
    const home = homeFolder()
    if (home === undefined) throw refusal('this user has no home directory for `~`: set HOME, or give a full path')
    return join(home, text.slice(1))
  }

  #check(command: Command, entries: Entries): void {
    const options = optionsBelow(command)
    for (const [name, entry] of entries) {
      if (entry.kind === 'section') {
        const below = command.commands.find((each) => each.name() === name)
        if (below === undefined)
          throw this.#refusal(entry.line, `there is no command \`grapevine ${`${pathOf(command)} ${name}`.trim()}\``)
        this.#check(below, entry.entries)
        continue
      }
      const option = options.find((each) => nameOf(each) === name)
      if (option === undefined) throw this.#refusal(entry.line, unknownOption(command, name, options))
      // The data directory may not exist yet, so its value is not validated.
      if (option.long !== '--data') this.#read(option, entry)
    }
  }

  #refusal(line: number, why: string): Error {
    return configError(`${this.#path}:${line}: ${why}`)
  }
}

function unknownOption(command: Command, name: string, options: Option[]): string {
  const plain = (text: string) => text.replace(/[-_]/g, '').toLowerCase()
  const similar = options.find((option) => plain(nameOf(option)) === plain(name))
  const who = command.parent === null ? 'no command has' : `\`grapevine ${pathOf(command)}\` does not have`
  return `${who} an option \`${name}\`${similar === undefined ? '' : `: write \`${nameOf(similar)}\``}`
}

function optionsBelow(command: Command): Option[] {
  const own = command.options.filter(({ long }) => !notInFile.includes(long ?? ''))
  return [...own, ...command.commands.flatMap(optionsBelow)]
}

function nameOf({ long = '' }: Option): string {
  return long.replace(/^--/, '')
}

function sectionIn(entries: Entries, name: string): Entries {
  const entry = entries.get(name)
  return entry?.kind === 'section' ? entry.entries : new Map()
}

function programOf(command: Command): Command {
  return command.parent === null ? command : programOf(command.parent)
}
