/** The grammar `grapevine NOUN VERB`. Each file in `command/` that is named after a noun lists that noun's verbs. */
import type { Command } from 'commander'
import { folder, knownFolder } from '../options/argument.ts'
import { addPlaceOptions } from '../options/shared-options.ts'

export interface Verb {
  /** The first sentence is also the summary in the list of commands. */
  description: string
  /** Whether `--data` may name a directory that does not exist yet. */
  mayCreateData?: boolean
  /** Adds the arguments, the options and the action. */
  define(command: Command): Command
}

export interface Noun {
  name: string
  description: string
  verbs: Readonly<Record<string, Verb>>
}

export function addNoun(program: Command, { name, description, verbs }: Noun): void {
  const noun = program.command(name).description(description).summary(Object.keys(verbs).join(', '))
  for (const [word, verb] of Object.entries(verbs)) defineVerb(noun.command(word), verb)
}

function defineVerb(command: Command, { description, mayCreateData, define }: Verb): Command {
  return addPlaceOptions(define(command.description(description)), mayCreateData ? folder : knownFolder)
}
