/** Suggests our command for a name that other tools use (kcat, nats, redis-cli, rabbitmqadmin). */
import type { Command } from 'commander'

const nouns = ['topic', 'queue', 'log', 'exchange', 'group', 'peer', 'user', 'namespace']

/** Other names for the verbs that all nouns have. */
const verbs: Readonly<Record<string, string[]>> = {
  list: ['ls'],
  show: ['describe', 'info', 'status'],
  create: ['add', 'declare', 'new'],
  delete: ['del', 'remove', 'rm'],
}

const meant: Readonly<Record<string, string[]>> = {
  up: ['run', 'serve', 'server', 'start'],
  pub: ['emit', 'produce', 'publish'],
  sub: ['listen', 'read', 'subscribe', 'tail'],
  'topic list': ['list', 'ls', 'stream', 'streams', 'topics'],
  'topic set': ['topics set'],
  'topic create': ['topics add', 'topics create'],
  'topic show': ['topics describe', 'topics info', 'topics show'],
  'topic delete': ['delete', 'rm', 'topics del', 'topics delete', 'topics remove', 'topics rm'],
  'group list': ['consumer', 'consumers', 'groups'],
  'group delete': ['groups delete', 'groups remove', 'groups rm'],
  'queue show': ['queue stats'],
  'user list': ['users'],
  'queue list': ['queues'],
  'queue send': ['enqueue', 'push', 'queue add', 'queue pub', 'queue publish', 'send'],
  'queue receive': ['dequeue', 'get', 'pop', 'queue get', 'queue pop', 'receive'],
  'queue ack': ['ack', 'queue done'],
  'queue browse': ['peek', 'queue peek'],
  'queue create': ['declare'],
  'queue purge': ['purge', 'queue clear', 'queue empty'],
  'exchange list': ['exchanges', 'list exchanges'],
  'exchange create': ['declare exchange'],
  'exchange delete': ['delete exchange'],
  'log append': ['append', 'log add', 'log pub', 'log publish', 'log write'],
  'log read': ['log sub', 'log tail'],
  'log list': ['logs'],
  'namespace list': ['namespaces', 'vhost', 'vhosts'],
  request: ['ask', 'req'],
  respond: ['reply'],
  status: ['info'],
  'peer list': ['members', 'nodes', 'peers'],
  top: ['monitor'],
  doctor: ['check', 'ping'],
}

const ofAllNouns = nouns.flatMap((noun) =>
  Object.entries(verbs).map(
    ([verb, others]) => [`${noun} ${verb}`, others.map((other) => `${noun} ${other}`)] as const,
  ),
)

/** Maps a name of another tool to our command. `meant` overrides `verbs`. */
export const commandsElsewhere = new Map(
  [...ofAllNouns, ...Object.entries(meant)].flatMap(([here, elsewhere]) =>
    elsewhere.map((name) => [name, here] as const),
  ),
)

/** Returns an error message if `args` start with a command that has another name here, or with `peer set`. */
export function suggestionFor(program: Command, [first = '', second = '']: readonly string[]): string | undefined {
  if (first === 'peer' && second === 'set')
    return "unknown command 'peer set': to change the name or settings of a peer, restart it with other options of `grapevine up`"
  const isKnown = program.commands.some((command) => command.name() === first)
  const both = `${first} ${second}`
  const name = commandsElsewhere.has(both) || isKnown ? both : first
  const here = commandsElsewhere.get(name)
  return here && `unknown command '${name}': did you mean \`grapevine ${here}\`?`
}
