/** The options that many commands share. The help and the reference list them under headings of their own. */
import { type Command, Option } from 'commander'
import { each, folder, period } from './argument.ts'

export const connectionHeading = 'Connection options:'
export const generalHeading = 'General options:'

/** These commands run until they are stopped, so they wait for a peer that restarts. */
const endlessCommands = new Set(['sub', 'consume', 'respond', 'read'])

/** These commands, and their subcommands, take names of topics, queues, exchanges, logs or transactions. */
const namespacedCommands = new Set(
  'pub sub consume request respond topic topics group groups queue job exchange log transaction schema'.split(' '),
)
/** A file of RabbitMQ definitions names its vhosts itself. */
const definitionCommands = new Set(['import', 'export'])

export const apiDescription =
  'the address of the API of a running peer. The token is read from GRAPEVINE_TOKEN or from the data directory. https://USER@HOST:PORT logs in with GRAPEVINE_PASSWORD, and trusts the authority in the file GRAPEVINE_CA'

/** Adds the options that select the command's peer, and `--json`. `dir` parses the value of `--data`. */
export function addPlaceOptions(command: Command, dir = folder): Command {
  const data = new Option('--data <dir>', 'the data directory of the peer (default: $XDG_DATA_HOME/grapevine/default)')
  for (const option of [data.argParser(dir), new Option('--api <host:port>', apiDescription), ...networkOptions()])
    command.addOption(option.helpGroup(connectionHeading))
  const isNamespaced = [command, command.parent].some((each) => namespacedCommands.has(each?.name() ?? ''))
  if (isNamespaced && !definitionCommands.has(command.name())) {
    const description =
      'the namespace to work in, which AMQP calls a vhost and SQS an account (default: all namespaces for `list` commands, otherwise /)'
    addGeneralOption(command, new Option('--namespace <name>', description))
  }
  if (endlessCommands.has(command.name())) {
    const description = 'fail if the running peer is unreachable for this long (default: wait until the peer is back)'
    addGeneralOption(command, new Option('--patience <duration>', description).argParser(period))
  }
  return addGeneralOption(command, new Option('--json', 'print the result as JSON'))
}

export function addGeneralOption(command: Command, option: Option): Command {
  return command.addOption(option.helpGroup(generalHeading))
}

/** The options that tell a peer which cluster to join. They apply to `up`, and to the temporary peer of a command. */
export function networkOptions(): Option[] {
  return [
    new Option(
      '--listen <addr>',
      'the address on which to listen for other peers, as a multiaddr such as /ip4/10.0.0.5/tcp/4001 (repeatable, default: /ip4/127.0.0.1/tcp/0)',
    ).argParser(each),
    new Option(
      '--join <addr>',
      'a peer to join, given as a multiaddr (see --listen), an invite or dns:NAME[:PORT]. An invite is a secret, so give it to `up` in GRAPEVINE_JOIN (repeatable)',
    ).argParser(each),
    new Option(
      '--mesh <secret>',
      "the cluster secret, which all peers of the cluster share. Set it in the variable, because other accounts can see a command line (default: this account's secret)",
    ).env('GRAPEVINE_MESH'),
    new Option(
      '--open',
      'use no cluster secret unless one is given, and allow listening beyond loopback. Anybody who reaches the port can join',
    ),
    new Option('--no-discovery', 'do not search for peers automatically, and connect only through --join'),
  ]
}
