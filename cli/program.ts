import { type Command, CommanderError } from 'commander'
import { isError, version } from '../node/index.ts'
import { addBackup, addRestore } from './command/backup.ts'
import { addBench } from './command/bench.ts'
import { addCompletion } from './command/completion.ts'
import { addConsume } from './command/consume.ts'
import { addDemo } from './command/demo.ts'
import { addDoctor } from './command/doctor.ts'
import { addExchange } from './command/exchange.ts'
import { addFriends } from './command/friends.ts'
import { addGroups } from './command/groups.ts'
import { addInvite } from './command/invite.ts'
import { addLog } from './command/log.ts'
import { addOpen } from './command/open.ts'
import { addPeers } from './command/peers.ts'
import { addPub } from './command/pub.ts'
import { addQueue } from './command/queue.ts'
import { addRequest, addRespond } from './command/request.ts'
import { addSim } from './command/sim.ts'
import { addStatus } from './command/status.ts'
import { addSub } from './command/sub.ts'
import { addTop } from './command/top.ts'
import { addTopics } from './command/topics.ts'
import { addUp } from './command/up.ts'
import { addUsers } from './command/users.ts'
import { addWhy } from './command/why.ts'
import { complete } from './completion/complete.ts'
import { ConfigurableCommand } from './config/command.ts'
import { variableOf } from './config/environment.ts'
import { examplesOf } from './example.ts'
import { commandFirst } from './leading-options.ts'
import { beQuiet, isBrokenPipe, paint, stdoutClosed, tell } from './output.ts'
import { suggestionFor } from './suggestion.ts'

const exitCodes = `
Exit codes: 0 done, 1 failed, 2 wrong usage. Data goes to stdout, all else to stderr.
A command talks to the peer that runs in --data (default $XDG_DATA_HOME/grapevine/default);
where none runs it is a peer of its own for as long as it takes,
and only then may --join, --listen and --mesh say where that one belongs.`

/** Errors that exit with 2: a retry cannot help until the call or the installation changes. */
const usage = new Set([
  'InvalidOption',
  'InvalidTopic',
  'MeshOpen',
  'MeshChanged',
  'FolderInvalid',
  'FolderTooNew',
  'PeerRemoved',
])

/** Everything is written and closed by then; some timers of libp2p run longer. */
const lingerMs = 100

export function grapevine(): Command {
  const program: Command = new ConfigurableCommand('grapevine')
    .description('Messaging without a broker: durable topics over a mesh of equal peers.')
    .version(version)
    .addHelpText('after', `${examplesOf()}\n${exitCodes}`)
    .exitOverride()
    .configureOutput({ writeErr: (text) => process.stderr.write(text) })
  for (const add of [
    addUp,
    addOpen,
    addPub,
    addSub,
    addConsume,
    addQueue,
    addExchange,
    addLog,
    addRequest,
    addRespond,
    addStatus,
    addFriends,
    addPeers,
    addUsers,
    addTopics,
    addTop,
    addWhy,
    addGroups,
    addInvite,
    addBackup,
    addRestore,
    addDemo,
    addDoctor,
    addBench,
    addSim,
    addCompletion,
  ])
    add(program)
  // Subcommands exist already, so they do not inherit these settings.
  for (const command of program.commands.flatMap((each) => [each, ...each.commands]))
    command.exitOverride().showHelpAfterError('(--help tells more)').addHelpText('after', examplesOf(command))
  for (const command of actionsOf(program)) {
    for (const option of command.options) {
      const variable = variableOf(option)
      if (variable !== undefined && !(command.name() === 'up' && option.long === '--api'))
        option.description += ` (env: ${variable})`
    }
    command
      .option('-q, --quiet', 'tell only of problems on stderr')
      .option('--config <file>', 'the configuration file (default: $XDG_CONFIG_HOME/grapevine/config.yaml)')
  }
  program.hook('preAction', (_, command) => {
    if (command.optsWithGlobals().quiet) beQuiet()
  })
  return program
}

/** These only have commands below them. */
export const parents: readonly string[] = ['exchange', 'log', 'peers', 'queue', 'users']

/** All commands that do something. */
export function actionsOf(program: Command): Command[] {
  return program.commands.flatMap((each) => [...(parents.includes(each.name()) ? [] : [each]), ...each.commands])
}

export async function run(given: string[]): Promise<void> {
  // With these listeners a closed reader fails the write that needed it, not the process.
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
    // Called by the scripts of `grapevine completion`, and by `grapevine bench`.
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
  const message = error instanceof Error ? error.message : String(error)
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
