import type { Command } from 'commander'

/** Lines for `--help`, by command. Each works as it stands beside a running peer. */
export const examples: Readonly<Record<string, readonly string[]>> = {
  '': [
    'grapevine up                                     # in one terminal',
    'grapevine sub orders                             # in another',
    'grapevine pub orders first',
  ],
  up: [
    'grapevine up',
    'grapevine up --data ~/vine --max-age 30d',
    "GRAPEVINE_MESH='a long secret' grapevine up --listen /ip4/0.0.0.0/tcp/4001",
  ],
  backup: ['grapevine backup peer.tgz'],
  restore: ['grapevine restore peer.tgz --check', 'grapevine restore peer.tgz --data restored --new-id'],
  open: ['grapevine open', 'grapevine open --print'],
  pub: [
    'grapevine pub orders \'{"id":1}\' --key customer-7',
    'grapevine pub orders --file orders.json --key-field id',
    'tail -f app.log | grapevine pub logs',
  ],
  sub: [
    "grapevine sub orders payments 'audit.*'",
    'grapevine sub orders --from earliest --idle 2s > orders.txt',
    "grapevine sub orders --last 5 --format '%t %o %k: %s\\n'",
  ],
  consume: [
    "grapevine consume 'orders.*' --group billing",
    "grapevine consume orders --group mail --concurrency 4 --exec './send-mail.sh'",
  ],
  queue: ['grapevine queue send jobs first', 'grapevine queue receive jobs --ack', 'grapevine queue stats jobs'],
  'queue send': [
    'grapevine queue send jobs first second',
    'grapevine queue send jobs --file urls.txt',
    'grapevine queue send jobs later --delay 10m --priority 9',
  ],
  'queue receive': [
    'grapevine queue receive jobs --wait 20s --ack',
    'grapevine queue receive jobs --max 10 --json     # each has its receipt, for queue ack',
  ],
  'queue ack': ['grapevine queue ack jobs RECEIPT', 'grapevine queue ack jobs RECEIPT --nack --delay 1m'],
  'queue browse': ['grapevine queue browse jobs --max 20'],
  'queue purge': ['grapevine queue purge jobs'],
  'queue rm': ['grapevine queue rm jobs --yes'],
  'queue redrive': ['grapevine queue redrive jobs --max 100'],
  'queue list': ['grapevine queue list'],
  'queue set': [
    'grapevine queue set jobs --visibility 5m --max-receives 3',
    'grapevine queue set steps --fifo',
    'grapevine queue set latest --max-length 100',
  ],
  'queue stats': ['grapevine queue stats jobs --json'],
  exchange: [
    'grapevine exchange declare orders --type topic',
    "grapevine exchange bind orders eu --route 'eu.*'",
    'grapevine exchange publish orders hello --route eu.created',
  ],
  'exchange declare': [
    'grapevine exchange declare orders --type topic',
    'grapevine exchange declare orders --type direct --alternate lost',
  ],
  'exchange bind': [
    "grapevine exchange bind orders eu --route 'eu.*'",
    'grapevine exchange bind mail urgent --header priority=high',
    'grapevine exchange bind orders audit --exchange',
  ],
  'exchange unbind': ["grapevine exchange unbind orders eu --route 'eu.*'"],
  'exchange publish': ['grapevine exchange publish orders hello --route eu.created --mandatory'],
  'exchange rm': ['grapevine exchange rm orders --yes'],
  'exchange export': ['grapevine exchange export > definitions.json'],
  'exchange import': ['grapevine exchange import definitions.json'],
  'exchange list': ['grapevine exchange list --json'],
  log: [
    'grapevine log create accounts',
    'grapevine log append accounts \'{"balance":10}\' --key ann --expect none',
    'grapevine log read accounts --from earliest --idle 1s',
  ],
  'log create': ['grapevine log create accounts', 'grapevine log create events --partitions 8 --replicas 5'],
  'log set': ['grapevine log set events --max-age 30d --max-bytes 10GB', 'grapevine log set prices --compact'],
  'log append': [
    'grapevine log append accounts first second',
    'grapevine log append names ann --key admin --expect none     # fails if somebody has it',
    'tail -f app.log | grapevine log append events',
  ],
  'log read': [
    'grapevine log read accounts --from earliest',
    'grapevine log read accounts --offset 100 --count 10 --json',
    'grapevine log read names --key admin             # the newest record with this key',
  ],
  'log consume': [
    'grapevine log consume accounts audit --from earliest',
    'grapevine log consume accounts mail --concurrency 4 --exec ./send-mail',
  ],
  'log seek': ['grapevine log seek accounts audit earliest', 'grapevine log seek accounts audit 120 --partition 3'],
  'log dead': ['grapevine log dead accounts mail --max 10'],
  'log redrive': ['grapevine log redrive accounts mail'],
  'log status': [
    'grapevine log status',
    'grapevine log status accounts',
    'grapevine log status accounts --group audit',
  ],
  'log recover': ['grapevine log recover accounts', 'grapevine log recover --yes'],
  'log delete': ['grapevine log delete accounts --yes', 'grapevine log delete accounts --group audit'],
  request: ['grapevine request upper hello --timeout 5s'],
  respond: ["grapevine respond upper --exec 'tr a-z A-Z'"],
  status: ['grapevine status', 'grapevine status --json'],
  friends: ['grapevine friends'],
  'peers list': ['grapevine peers list', 'grapevine peers list --json'],
  'peers remove': ['grapevine peers remove shop-2', 'grapevine peers remove shop-2 --force'],
  'users list': ['grapevine users list', 'grapevine users list --json'],
  'users add': ['grapevine users add shop', 'tail -1 password.txt | grapevine users add billing --sqs'],
  'users remove': ['grapevine users remove shop'],
  'users password': ['grapevine users password shop', 'grapevine users password billing --no-sqs'],
  'users set-rights': [
    "grapevine users set-rights shop --configure '.*' --write '.*' --read '.*'",
    "grapevine users set-rights billing --namespace shop --read '^invoices$'",
  ],
  'users clear-rights': ['grapevine users clear-rights billing --namespace shop'],
  'users quotas': ['grapevine users quotas'],
  'users set-quota': ['grapevine users set-quota --namespace shop --max-queues 100 --max-connections 500'],
  topics: ['grapevine topics', 'grapevine topics show orders'],
  'topics set': [
    'grapevine topics set audit --max-age 30d --max-bytes 10GB --keep 5',
    'grapevine topics set audit --max-age none',
    'grapevine topics set prices --compact',
  ],
  'topics show': ['grapevine topics show orders --json'],
  'topics rm': ['grapevine topics rm ordres', 'grapevine topics rm test.one test.two --yes'],
  top: ['grapevine top', 'grapevine top --once --sort records'],
  why: ['grapevine why FEED/INDEX                         # the id of a record, from sub --json'],
  groups: ['grapevine groups', 'grapevine groups orders'],
  'groups seek': ['grapevine groups seek orders billing earliest', 'grapevine groups seek orders billing 2h'],
  'groups rm': ['grapevine groups rm orders billing'],
  'groups dead': ['grapevine groups dead orders billing --max 10'],
  'groups redrive': ['grapevine groups redrive orders billing'],
  invite: ['grapevine invite', 'grapevine up --join "$(ssh other grapevine invite)"'],
  demo: ['grapevine demo', 'grapevine demo --peers 4 --seconds 30 --no-open'],
  doctor: ['grapevine doctor', 'grapevine doctor --json'],
  completion: [
    'source <(grapevine completion bash)              # in ~/.bashrc; the same for zsh',
    'grapevine completion fish',
  ],
  bench: ['grapevine bench', 'grapevine bench --size 1KiB --peers 5 --json'],
  sim: ['grapevine sim --runs 50', 'grapevine sim --seed 7 --report run.html'],
}

export function examplesOf(command?: Command): string {
  const path = command === undefined ? '' : pathOf(command)
  return `\nExamples:\n${(examples[path] ?? []).map((line) => `  ${line}\n`).join('')}`.trimEnd()
}

/** The words of a command without `grapevine`, such as `queue send`. */
export function pathOf(command: Command): string {
  const { parent } = command
  return parent === null ? '' : `${pathOf(parent)} ${command.name()}`.trim()
}
