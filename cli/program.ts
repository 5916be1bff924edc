import { type Command, CommanderError, Option } from 'commander'
import { withoutSecrets } from '../node/base/wire/given.ts'
import { isError, version } from '../node/index.ts'
import { addApply, addExport } from './command/apply.ts'
import { addBackup, addRestore } from './command/backup.ts'
import { addBench } from './command/bench.ts'
import { addCompletion } from './command/completion.ts'
import { addConsume } from './command/consume.ts'
import { addDemo } from './command/demo.ts'
import { addChaos, addDev, addReset } from './command/dev.ts'
import { addDoctor } from './command/doctor.ts'
import { exchange } from './command/exchange.ts'
import { addFriends } from './command/friends.ts'
import { group } from './command/group.ts'
import { addInventory } from './command/inventory.ts'
import { addInvite } from './command/invite.ts'
import { job } from './command/job.ts'
import { link } from './command/link.ts'
import { log } from './command/log.ts'
import { addMigrate } from './command/migrate.ts'
import { namespace } from './command/namespace.ts'
import { addOpen } from './command/open.ts'
import { peer } from './command/peer.ts'
import { addPub } from './command/pub.ts'
import { queue } from './command/queue.ts'
import { addRequest, addRespond } from './command/request.ts'
import { schedule } from './command/schedule.ts'
import { schema } from './command/schema.ts'
import { secret } from './command/secret.ts'
import { addSim } from './command/sim.ts'
import { addStatus } from './command/status.ts'
import { addSub } from './command/sub.ts'
import { subject } from './command/subject.ts'
import { tenant } from './command/tenant.ts'
import { addTop } from './command/top.ts'
import { topic } from './command/topic.ts'
import { transaction } from './command/transaction.ts'
import { addUp } from './command/up.ts'
import { user } from './command/user.ts'
import { addWait } from './command/wait.ts'
import { addWhy } from './command/why.ts'
import { complete } from './completion/complete.ts'
import { ConfigurableCommand } from './config/command.ts'
import { namedVariableOf } from './config/environment.ts'
import { examplesOf } from './help/example.ts'
import { suggestionFor } from './help/suggestion.ts'
import { addNoun, type Noun } from './noun/noun.ts'
import { commandFirst } from './options/leading-options.ts'
import { addGeneralOption, generalHeading } from './options/shared-options.ts'
import { beQuiet, isBrokenPipe, paint, stdoutClosed, tell } from './output.ts'

/**
 * The commands, by their heading in the help. The order also decides which command validates an option at the top
 * level of the configuration file, if several commands have an option of that name.
 */
const sections: Readonly<Record<string, readonly (Noun | ((program: Command) => void))[]>> = {
  Peers: [
    addUp,
    peer,
    secret,
    addStatus,
    addWait,
    addFriends,
    addInvite,
    addOpen,
    addTop,
    addInventory,
    addDoctor,
    addBackup,
    addRestore,
  ],
  Topics: [topic, addPub, addSub, addRequest, addRespond, addWhy],
  'Consumer groups': [addConsume, group],
  Queues: [queue, job, schedule],
  Exchanges: [exchange],
  Subjects: [subject],
  Logs: [log, transaction],
  Schemas: [schema],
  Users: [user],
  Namespaces: [namespace, tenant],
  Links: [link],
  Definitions: [addApply, addExport, addMigrate],
  Development: [addDev, addReset, addChaos],
  Tools: [addDemo, addBench, addSim, addCompletion],
}

const conventions = `
Run \`grapevine COMMAND --help\` or \`grapevine NOUN VERB --help\` for details.
A command connects to the peer that runs in the data directory (--data). If no
peer runs there, the command starts a temporary peer; --join, --listen and
--mesh apply only to that peer. Data goes to stdout, and messages go to stderr.
Exit codes: 0 success, 1 failure, 2 wrong usage.`

/** These errors exit with 2, because a retry cannot succeed until the command line or the installation changes. */
const usage = new Set([
  'InvalidOption',
  'InvalidTopic',
  'InvalidSelector',
  'MeshOpen',
  'MeshChanged',
  'FolderInvalid',
  'FolderTooNew',
  'PeerRemoved',
])

/** The process is ended this long after the command has finished, because some libp2p timers would keep it alive. */
const lingerMs = 100

export function grapevine(): Command {
  const program: Command = new ConfigurableCommand('grapevine')
    .description('Messaging without a broker: durable topics, queues and logs on a cluster of equal peers.')
    .version(version, '-V, --version', 'print the version')
    .addHelpText('after', `${examplesOf()}\n${conventions}`)
    .exitOverride()
    .configureOutput({
      writeErr: (text) => process.stderr.write(text),
      outputError: (text, write) => write(withoutValues(text)),
    })
  for (const [heading, commands] of Object.entries(sections)) {
    program.commandsGroup(`${heading}:`)
    for (const each of commands) typeof each === 'function' ? each(program) : addNoun(program, each)
  }
  program.helpCommand('help [command]', 'Show the help of a command.')
  for (const command of actionsOf(program)) addCommonOptions(command)
  for (const command of commandsOf(program)) {
    command.exitOverride().showHelpAfterError('(add --help for usage)').addHelpText('after', examplesOf(command))
    if (command.summary() === '') command.summary(command.description().replace(/(?<=\.) .*/, ''))
  }
  program.hook('preAction', (_, command) => {
    if (command.optsWithGlobals().quiet) beQuiet()
  })
  return program
}

/** Commander quotes the argument that it refuses, which may be a password, or the secret of a mistyped option. */
function withoutValues(error: string): string {
  return withoutSecrets(error)
    .replace(/(option '--user [^']*' argument) '.*'( is invalid)/s, '$1$2')
    .replace(/(unknown option '[^=']*)=.*'/s, "$1'")
    .replace(/(too many arguments.*? but got \d+):.*/s, '$1.\n')
}

function addCommonOptions(command: Command): void {
  for (const option of command.options) {
    const variable = namedVariableOf(option, command)
    if (variable !== undefined) option.description += ` (env: ${variable})`
  }
  const config = 'the configuration file (default: $XDG_CONFIG_HOME/grapevine/config.yaml)'
  addGeneralOption(command, new Option('-q, --quiet', 'print only results and problems, and no progress messages'))
  addGeneralOption(command, new Option('--config <file>', config))
  command.addHelpOption(new Option('-h, --help', 'show the help of the command').helpGroup(generalHeading))
}

function commandsOf(program: Command): Command[] {
  return program.commands.flatMap((each) => [each, ...each.commands])
}

/** Returns the commands that have an action. A noun has only subcommands and no options. */
export function actionsOf(program: Command): Command[] {
  return commandsOf(program).filter(({ commands, options }) => commands.length === 0 || options.length > 0)
}

export async function run(given: string[]): Promise<void> {
  // With these listeners, a closed pipe rejects the pending write instead of crashing the process.
  stdoutClosed()
  process.stderr.on('error', () => undefined)
  process.stdout.on('error', (error) => {
    if (!isBrokenPipe(error)) process.exitCode = 1
  })
  const program = grapevine()
  const [first, ...words] = given
  const args = commandFirst(program, given)
  try {
    const suggestion = suggestionFor(program, args)
    if (suggestion !== undefined) program.error(`error: ${suggestion}`)
    // The scripts of `grapevine completion` call `__complete`, and `grapevine bench` starts its peers with `__bench`.
    if (first === '__complete') await complete(program, words)
    else if (first === '__bench') await import('./bench/peer.ts').then(({ serveBench }) => serveBench())
    else await program.parseAsync(args, { from: 'user' })
  } catch (error) {
    process.exitCode = failed(error, args.includes('--json'))
  }
  setTimeout(() => process.exit(), lingerMs).unref()
}

function failed(error: unknown, json: boolean): number {
  if (error instanceof CommanderError) return error.exitCode === 0 ? 0 : 2
  if (isBrokenPipe(error)) return 0
  const message = withoutSecrets(error instanceof Error ? error.message : String(error))
  if (!isError(error)) {
    tell(
      json
        ? JSON.stringify({ error: { code: 'Failed', message, data: {} } })
        : `${paint('red', 'grapevine:')} ${message}`,
    )
    return 1
  }
  const { code, data } = error
  tell(json ? JSON.stringify({ error: { code, message, data } }) : `${paint('red', 'grapevine:')} ${message}`)
  return usage.has(code) ? 2 : 1
}
