/** Commands of other tools (kcat, nats, redis-cli, rabbitmqadmin), with what they are called here. */
import type { Command } from 'commander'

const meant: Readonly<Record<string, string[]>> = {
  up: ['run', 'serve', 'server', 'start'],
  pub: ['emit', 'produce', 'publish'],
  sub: ['listen', 'read', 'subscribe', 'tail'],
  topics: ['list', 'ls', 'stream', 'streams', 'topic', 'topic list', 'topic ls', 'topics list', 'topics ls'],
  'topics set': ['topic add', 'topic create', 'topic set', 'topics add', 'topics create'],
  'topics show': ['topic info', 'topic show', 'topics describe', 'topics info'],
  'topics rm': [
    'delete',
    'rm',
    'topic del',
    'topic delete',
    'topic rm',
    'topics del',
    'topics delete',
    'topics remove',
  ],
  groups: ['consumer', 'consumers', 'group', 'group list', 'group ls'],
  'groups rm': ['group delete', 'group rm', 'groups delete', 'groups remove'],
  'queue list': ['queue ls', 'queues'],
  'queue send': ['enqueue', 'push', 'queue add', 'queue pub', 'queue publish', 'queue push', 'send'],
  'queue receive': ['dequeue', 'get', 'pop', 'queue consume', 'queue get', 'queue pop', 'receive'],
  'queue ack': ['ack', 'queue done'],
  'queue browse': ['peek', 'queue peek'],
  'queue stats': ['queue info', 'queue show', 'queue status'],
  'queue set': ['declare', 'queue create', 'queue declare', 'queue new'],
  'queue rm': ['queue del', 'queue delete', 'queue remove'],
  'queue purge': ['purge', 'queue clear', 'queue empty'],
  'exchange list': ['exchange ls', 'exchanges', 'list exchanges'],
  'exchange declare': ['declare exchange', 'exchange add', 'exchange create'],
  'exchange rm': ['delete exchange', 'exchange delete', 'exchange remove'],
  'log create': ['log declare', 'log new'],
  'log append': ['append', 'log add', 'log pub', 'log publish', 'log write'],
  'log read': ['log sub', 'log tail'],
  'log status': ['log info', 'log list', 'log ls', 'log show', 'logs'],
  'log delete': ['log remove', 'log rm'],
  request: ['ask', 'req'],
  respond: ['reply'],
  status: ['info'],
  'peers list': ['members', 'nodes'],
  top: ['monitor'],
  doctor: ['check', 'ping'],
}

export const commandsElsewhere = new Map(
  Object.entries(meant).flatMap(([here, elsewhere]) => elsewhere.map((name) => [name, here] as const)),
)

/** A sentence if `args` begin with a command that is called otherwise here. */
export function suggestionFor(
  program: Command,
  [first = '', second = '', ...rest]: readonly string[],
): string | undefined {
  const isKnown = program.commands.some((command) => command.name() === first)
  // `groups delete` lists the groups of a topic with this name.
  const isTopic = first === 'groups' && rest.length === 0
  const both = isTopic ? first : `${first} ${second}`
  const name = commandsElsewhere.has(both) || isKnown ? both : first
  const here = commandsElsewhere.get(name)
  return here && `unknown command '${name}': did you mean \`grapevine ${here}\`?`
}
