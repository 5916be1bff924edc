/**
 * Options come from the command line, else from the environment, else from the configuration file. The environment
 * and the file only set defaults: their values never conflict with the command line, and never extend its lists.
 * See docs/reference/configuration.md.
 */
import { Command, type Option } from 'commander'
import { Environment } from './environment.ts'
import { readConfig } from './file.ts'
import { FileOptions } from './file-options.ts'

/** The option values that came from the environment or the configuration file, by option name. */
export type Defaults = Readonly<Record<string, unknown>>

/** A command that reads defaults from the environment and the file. Its action also gets them as `defaults`. */
export class ConfigurableCommand extends Command {
  override createCommand(name?: string): Command {
    return new ConfigurableCommand(name)
  }

  override parseOptions(args: string[]): ReturnType<Command['parseOptions']> {
    const parsed = super.parseOptions(args)
    const isHelp = parsed.unknown.some((arg) => arg === '--help' || arg === '-h')
    if (this.parent !== null && !isHelp) this.#setDefaults()
    return parsed
  }

  #setDefaults(): void {
    const own = this.options
    const given = own.filter((option) => this.getOptionValueSource(option.attributeName()) === 'cli')
    const file = readConfig(this.optsWithGlobals<{ config?: string }>().config)
    const sources = [new Environment(this), ...(file === undefined ? [] : [new FileOptions(file, this)])]
    const defaults: Record<string, unknown> = {}
    for (const source of sources) {
      const found = own.filter((option) => !given.some((other) => excludes(other, option, this)) && source.has(option))
      for (const option of found) defaults[option.attributeName()] = source.valueOf(option)
      given.push(...found)
    }
    for (const [name, value] of Object.entries(defaults)) this.setOptionValueWithSource(name, value, 'default')
    this.setOptionValueWithSource('defaults', defaults, 'default')
  }
}

/** Whether the option `given` overrides `option` from a source with lower precedence. */
function excludes(given: Option, option: Option, acting: Command): boolean {
  // Both options select a command's peer. For `up`, `--api` is the address to listen on instead.
  const isPlace = given.long === '--data' && option.long === '--api' && acting.name() !== 'up'
  return (
    isPlace || given.attributeName() === option.attributeName() || conflict(given, option) || conflict(option, given)
  )
}

function conflict(one: Option, other: Option): boolean {
  // Commander's types do not declare this field.
  const { conflictsWith } = one as Option & { conflictsWith: string[] }
  return conflictsWith.includes(other.attributeName())
}
