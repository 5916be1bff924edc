/** Adds the old spellings as hidden commands. Each reuses its new verb, unless `verbs.ts` defines it. */
import type { Command } from 'commander'
import { defineVerb, type Noun, type Verb } from '../noun/noun.ts'
import { type OldSpelling, oldSpellings } from './spellings.ts'
import { oldDefinitions } from './verbs.ts'

/** Without a verb, these commands run their subcommand `list`. */
const listingByDefault: readonly string[] = ['peers', 'users']

export function addOldCommands(program: Command, nouns: readonly Noun[]): void {
  for (const path of Object.keys(oldSpellings) as OldSpelling[]) {
    const [first = '', second] = path.split(' ')
    const verb = verbOf(path, nouns)
    if (second === undefined) {
      const command = program.command(first, { hidden: true }).description(verb.description)
      if (!listingByDefault.includes(first)) defineVerb(command, verb).hook('preAction', passOptionsDown)
      continue
    }
    const parent = program.commands.find((command) => command.name() === first) as Command
    const command = defineVerb(parent.command(second, { hidden: true, isDefault: second === 'list' }), verb)
    // `groups` has never acted on the groups of a log.
    if (first === 'groups') command.setOptionValue('kind', 'topic')
  }
}

function verbOf(path: OldSpelling, nouns: readonly Noun[]): Verb {
  const spellings = oldSpellings[path]
  const [noun, word = ''] = spellings[0].split(' ')
  const verb = nouns.find(({ name }) => name === noun)?.verbs[word] as Verb
  const description = `An old spelling of ${spellings.map((each) => `\`grapevine ${each}\``).join(' and ')}.`
  return { ...verb, description, define: oldDefinitions[path] ?? verb.define }
}

/** `topics` and `groups` have options such as `--data` themselves, so they parse these for their subcommands too. */
function passOptionsDown(parent: Command, acting: Command): void {
  for (const [name, value] of Object.entries(parent.opts())) acting.setOptionValue(name, value)
}
