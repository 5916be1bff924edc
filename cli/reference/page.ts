/** Generates the command reference from the same definitions as `--help`. */
import type { Command, Option } from 'commander'
import { examples, pathOf } from '../help/example.ts'
import { connectionHeading, generalHeading } from '../options/shared-options.ts'
import { actionsOf } from '../program.ts'
import { argumentTerm, optionTerm, prose, tableOf } from './markdown.ts'

/** The pages that explain the concepts behind each section. */
const background: Readonly<Record<string, string>> = {
  Peers: '[Deployment](../operate/deployment.md) and [Cluster](../operate/cluster.md)',
  Topics: '[Topics](../concepts/topics.md) and [Requests](../concepts/requests.md)',
  'Consumer groups': '[Groups](../concepts/groups.md)',
  Queues:
    '[Queues](../concepts/queues.md), [Jobs](../concepts/jobs.md) and [Commits and schedules](../concepts/commits.md)',
  Exchanges: '[Routing](../concepts/routing.md) and [AMQP](../protocols/amqp.md)',
  Logs: '[Logs](../concepts/logs.md) and [Kafka](../protocols/kafka.md)',
  Users: '[Security](../operate/security.md)',
  Namespaces: '[Security](../operate/security.md)',
  Subjects: '[Subjects](../concepts/subjects.md)',
  Schemas: '[Schemas](../concepts/schemas.md)',
  Links: '[Sites](../operate/sites.md)',
  Definitions: '[Definitions](../start/definitions.md)',
  Development: '[Development and CI](../start/development.md)',
  Tools: '[Simulator](../internals/simulator.md) and [Performance](performance.md)',
}

const introduction = `This page lists every command with its arguments and options. \`grapevine COMMAND --help\` prints the same text. [Command line](command-line.md) explains the conventions that all commands follow, such as the format of a \`DURATION\`, \`SIZE\` or \`POSITION\`. [Concepts](../concepts/overview.md) defines the terms.`

export function commandBlocks(program: Command): string[] {
  const commands = actionsOf(program)
  const sections = [...Map.groupBy(commands, (command) => topOf(command).helpGroup().replace(/:$/, ''))]
  const contents = sections.map(([title, each]) => `- **${title}:** ${each.map(pathOf).map(linkTo).join(', ')}`)
  return [
    introduction,
    [...contents, '- [Shared options](#shared-options) '].join('\n'),
    ...sections.flatMap(([title, each]) => sectionOf(title, each)),
    ...sharedOptionsOf(program, commands),
  ]
}

function sectionOf(title: string, commands: readonly Command[]): string[] {
  const nouns = [...new Set(commands.map(topOf))].filter((top) => top.commands.length > 0)
  const about = nouns.map((noun) => `${prose(noun.description())} `).join('')
  return [`## ${title}`, `${about}For background, see ${background[title]}.`, ...commands.flatMap(entryOf)]
}

function entryOf(command: Command): string[] {
  const help = command.createHelp()
  const options = help.visibleOptions(command)
  const required = options.filter(({ mandatory }) => mandatory).map((option) => optionTerm(option).replaceAll('`', ''))
  const path = pathOf(command)
  const usage = ['grapevine', path, ...command.registeredArguments.map(argumentTerm), ...required, '[OPTIONS]']
  const rows = [
    ...command.registeredArguments
      .filter(({ description }) => description !== '')
      .map((argument) => [`\`${argumentTerm(argument)}\``, prose(help.argumentDescription(argument))]),
    ...options.filter(isOwn).map((option) => rowOf(command, option)),
  ]
  const general = optionsUnder(generalHeading, command).filter(({ long }) => !everywhere.includes(long ?? ''))
  const shared = [
    ...general.map(({ long }) => `\`${long}\``),
    ...(optionsUnder(connectionHeading, command).length > 0 ? ['the connection options'] : []),
  ]
  return [
    `### \`grapevine ${path}\``,
    prose(command.description()),
    `Usage: \`${usage.join(' ')}\``,
    ...(rows.length > 0 ? [tableOf(['Argument or option', 'Description'], rows)] : []),
    ...(shared.length > 0 ? [`[Shared options](#shared-options): ${shared.join(', ')}.`] : []),
    ['```bash', ...(examples[path] ?? []), '```'].join('\n'),
  ]
}

const isOwn = ({ helpGroupHeading = '' }: Option) => ![generalHeading, connectionHeading].includes(helpGroupHeading)

/** Every command has these options, so the entry of a command does not mention them. */
const everywhere = ['--quiet', '--config', '--help']

function sharedOptionsOf(program: Command, commands: readonly Command[]): string[] {
  const rowsUnder = (heading: string) => {
    const rows = commands.flatMap((command) => optionsUnder(heading, command).map((option) => rowOf(command, option)))
    return [...new Map(rows.map((row) => [row[0], row])).values()]
  }
  const headings = ['Option', 'Description']
  return [
    '## Shared options',
    'Every command accepts `--quiet`, `--config` and `--help`. The entry of each command says which other shared options it accepts. `--version` is given without a command.',
    tableOf(headings, [...rowsUnder(generalHeading), ...program.options.map((option) => rowOf(program, option))]),
    '### Connection options',
    '`--data` and `--api` select a running peer. The other options configure the [temporary peer](command-line.md#how-a-command-finds-its-peer) that a command starts if it finds no running peer. If the command does find a running peer, `--join`, `--listen` and `--mesh` on the command line are an error. `GRAPEVINE_MESH` is then ignored.',
    tableOf(headings, rowsUnder(connectionHeading)),
  ]
}

function optionsUnder(heading: string, command: Command): Option[] {
  const options = command.createHelp().visibleOptions(command)
  return options.filter(({ helpGroupHeading }) => helpGroupHeading === heading)
}

function rowOf(command: Command, option: Option): string[] {
  return [optionTerm(option), prose(command.createHelp().optionDescription(option))]
}

/** Returns the noun of a verb, or the command itself if it has no noun. */
function topOf(command: Command): Command {
  return command.parent?.parent ? command.parent : command
}

function linkTo(path: string): string {
  return `[${path}](#grapevine-${path.replaceAll(' ', '-')})`
}
