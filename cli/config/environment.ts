import type { Command, Option } from 'commander'
import { configError } from './file.ts'
import { isRepeatable, parseTexts } from './value.ts'

const variables: Readonly<Record<string, string>> = {
  '--data': 'GRAPEVINE_DATA',
  '--api': 'GRAPEVINE_API',
  '--user': 'GRAPEVINE_USER',
}
/** The general variables name the peer that commands talk to, so these options have variables of their own. */
const ownVariables: Readonly<Record<string, string>> = {
  'up --api': 'GRAPEVINE_UP_API',
  'dev --data': 'GRAPEVINE_DEV_DATA',
}
/** Every option of these commands has a variable. */
const servers = ['up', 'dev']

/** Reads options from environment variables. */
export class Environment {
  readonly #acting: Command

  constructor(acting: Command) {
    this.#acting = acting
  }

  has(option: Option): boolean {
    return Boolean(process.env[variableOf(option, this.#acting) ?? ''])
  }

  valueOf(option: Option): unknown {
    const name = variableOf(option, this.#acting) ?? ''
    const text = process.env[name] ?? ''
    const refusal = (why: string) => configError(`${name}: ${why}`)
    if (option.required || option.optional) {
      const isList = isRepeatable(option) && option.long !== '--user'
      return parseTexts(option, isList ? text.trim().split(/\s+/) : [text], refusal)
    }
    if (!/^(true|false|1|0)$/i.test(text)) throw refusal('the value must be true or false')
    return /^(true|1)$/i.test(text) !== option.negate
  }
}

function variableOf(option: Option, command: Command): string | undefined {
  return namedVariableOf(option, command) ?? derivedFor(option, command)
}

/** Returns only the variables that the help shows. */
export function namedVariableOf({ long = '' }: Option, command: Command): string | undefined {
  return ownVariables[`${command.name()} ${long}`] ?? variables[long]
}

function derivedFor({ long = '', envVar }: Option, command: Command): string | undefined {
  if (!servers.includes(command.name()) || envVar !== undefined || long === '--config') return undefined
  return `GRAPEVINE_${long.slice(2).replaceAll('-', '_').toUpperCase()}`
}
