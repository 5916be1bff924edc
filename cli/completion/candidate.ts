/** Finds the completions for the end of a command line. `complete.ts` adds the names that the running peer knows. */
import type { Command, Option } from 'commander'
import { isRepeatable } from '../config/value.ts'

export interface Candidate {
  value: string
  about?: string
}

/** The completions at the cursor. `names` says which kind of names to fetch from the running peer. */
export interface Wanted {
  candidates: Candidate[]
  names?: 'topics' | 'queues' | 'groups' | 'exchanges' | 'logs' | 'sources' | 'peers' | 'users' | 'namespaces'
  /** The topic or log whose groups are wanted. */
  topic?: string
  paths?: 'files' | 'folders'
}

const nothing: Wanted = { candidates: [] }
const positions: Wanted = { candidates: [{ value: 'earliest' }, { value: 'latest' }] }

const valuesOfOptions: Readonly<Record<string, Wanted>> = {
  '--alternate': { candidates: [], names: 'exchanges' },
  '--carry': { candidates: [], names: 'topics' },
  '--config': { candidates: [], paths: 'files' },
  '--data': { candidates: [], paths: 'folders' },
  '--file': { candidates: [], paths: 'files' },
  '--from': positions,
  '--group': { candidates: [], names: 'groups' },
  '--namespace': { candidates: [], names: 'namespaces' },
  '--report': { candidates: [], paths: 'files' },
  '--scenario': { candidates: [], paths: 'files' },
  '--tls-ca': { candidates: [], paths: 'files' },
  '--tls-cert': { candidates: [], paths: 'files' },
  '--tls-key': { candidates: [], paths: 'files' },
  '--users': { candidates: [], paths: 'files' },
}

const valuesOfArguments: Readonly<Record<string, Wanted>> = {
  exchange: { candidates: [], names: 'exchanges' },
  file: { candidates: [], paths: 'files' },
  group: { candidates: [], names: 'groups' },
  log: { candidates: [], names: 'logs' },
  namespace: { candidates: [], names: 'namespaces' },
  peer: { candidates: [], names: 'peers' },
  source: { candidates: [], names: 'sources' },
  user: { candidates: [], names: 'users' },
  queue: { candidates: [], names: 'queues' },
  to: positions,
  topic: { candidates: [], names: 'topics' },
  topics: { candidates: [], names: 'topics' },
}

/** `words` are the words after `grapevine`. The last word is the one being typed, and may be empty. */
export function wantedAt(program: Command, words: readonly string[]): Wanted {
  // Bash splits `--name=value` into three words.
  const before = words.slice(0, -1).filter((word) => word !== '=')
  const current = words.at(-1) ?? ''
  let command = program
  let pending: Option | undefined
  let isLiteral = false
  const operands: string[] = []
  const given = new Set<Option>()
  for (const word of before) {
    if (pending !== undefined) pending = undefined
    else if (!isLiteral && word === '--') isLiteral = true
    else if (!isLiteral && word.startsWith('-')) {
      const [name] = word.split('=', 1)
      const option = command.options.find(({ long, short }) => name === long || name === short)
      if (option !== undefined) given.add(option)
      if (option?.required && !word.includes('=')) pending = option
    } else {
      const below = operands.length === 0 ? command.commands.find((each) => each.name() === word) : undefined
      if (below === undefined) operands.push(word)
      else command = below
    }
  }
  const [topic] = operands
  if (pending !== undefined) return { ...valuesOf(pending), topic }
  if (!isLiteral && current.startsWith('-')) {
    const visible = command.createHelp().visibleOptions(command)
    const open = visible.filter((option) => !given.has(option) || isRepeatable(option))
    return { candidates: open.map(({ long = '', description }) => ({ value: long, about: description })) }
  }
  const { registeredArguments: known } = command
  const argument = known[operands.length] ?? (known.at(-1)?.variadic ? known.at(-1) : undefined)
  const wanted = valuesOfArguments[argument?.name() ?? ''] ?? nothing
  const candidates = argument?.argChoices?.map((value) => ({ value })) ?? wanted.candidates
  const below = operands.length === 0 ? command.commands : []
  const commands = below.map((each) => ({ value: each.name(), about: each.description() }))
  return { ...wanted, candidates: [...commands, ...candidates], topic }
}

function valuesOf({ long = '', argChoices }: Option): Wanted {
  if (argChoices !== undefined) return { candidates: argChoices.map((value) => ({ value })) }
  return valuesOfOptions[long] ?? nothing
}
