import type { Command } from 'commander'

/** The examples in the help and in docs/commands.md, by command. test/cli/help.test.ts checks that they parse. */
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
  queue: [
    'grapevine queue create jobs',
    'grapevine queue send jobs first',
    'grapevine queue consume jobs --exec ./handle-job.sh',
  ],
  'queue show': ['grapevine queue show jobs', 'grapevine queue show jobs --json'],
  'queue create': [
    'grapevine queue create jobs --visibility 5m --max-receives 3',
    'grapevine queue create steps --fifo',
  ],
  'queue set': ['grapevine queue set jobs --max-receives 10', 'grapevine queue set latest --max-length 100'],
  'queue delete': ['grapevine queue delete jobs --yes'],
  'queue consume': [
    'grapevine queue consume jobs --exec ./handle-job.sh --concurrency 4',
    'grapevine queue consume jobs --idle 2s',
  ],
  'queue purge': ['grapevine queue purge jobs', 'grapevine queue purge jobs --keep-in-flight --yes'],
  'queue send': [
    'grapevine queue send jobs first second',
    'grapevine queue send jobs --file urls.txt',
    'grapevine queue send jobs later --delay 10m --priority 9',
  ],
  'queue receive': [
    'grapevine queue receive jobs --wait 20s --ack',
    'grapevine queue receive jobs --max 10 --json     # prints the receipts on stdout, for a script',
  ],
  'queue ack': ['grapevine queue ack jobs RECEIPT', 'grapevine queue ack jobs RECEIPT --nack --delay 1m'],
  'queue commit': ['grapevine queue commit --ack orders=RECEIPT --send invoices=7 --send shipments=7'],
  schedule: ['grapevine schedule add refresh --queue reports --every 1h', 'grapevine schedule list'],
  'schedule add': [
    'grapevine schedule add refresh --queue reports --every 1h',
    "grapevine schedule add on --subject office/lights --cron '0 7 * * MON-FRI'",
  ],
  'schedule list': ['grapevine schedule list'],
  'schedule cancel': ['grapevine schedule cancel ID'],
  'queue browse': ['grapevine queue browse jobs --max 20'],
  'queue redrive': ['grapevine queue redrive jobs --max 100'],
  'queue list': ['grapevine queue list'],
  exchange: [
    'grapevine exchange create orders --type topic',
    "grapevine exchange bind orders eu --route 'eu.*'",
    'grapevine exchange publish orders hello --route eu.created',
  ],
  'exchange show': ['grapevine exchange show orders'],
  'exchange create': [
    'grapevine exchange create orders --type topic',
    'grapevine exchange create mail --type direct --alternate unrouted',
  ],
  'exchange set': [
    'grapevine exchange set orders --alternate unrouted',
    'grapevine exchange set orders --no-alternate',
  ],
  'exchange delete': ['grapevine exchange delete orders --yes'],
  'exchange bind': [
    "grapevine exchange bind orders eu --route 'eu.*'",
    'grapevine exchange bind mail urgent --header priority=high',
    'grapevine exchange bind orders audit --exchange',
  ],
  'exchange unbind': ["grapevine exchange unbind orders eu --route 'eu.*'"],
  'exchange publish': ['grapevine exchange publish orders hello --route eu.created --mandatory'],
  'exchange export': ['grapevine exchange export > definitions.json'],
  'exchange import': ['grapevine exchange import definitions.json'],
  'exchange list': ['grapevine exchange list --json'],
  log: [
    'grapevine log create accounts',
    'grapevine log append accounts \'{"balance":10}\' --key ann --expect none',
    'grapevine log read accounts --from earliest --idle 1s',
  ],
  'log list': ['grapevine log list'],
  'log show': ['grapevine log show accounts', 'grapevine log show accounts --group audit'],
  'log create': [
    'grapevine log create accounts',
    'grapevine log create events --partitions 8 --replicas 5',
    'grapevine log create clicks --key-hash murmur2 --no-key-index',
  ],
  'log set': [
    'grapevine log set events --max-age 30d --max-bytes 10GB',
    'grapevine log set prices --compact',
    'grapevine log set events --partitions 16',
  ],
  'log bind': ['grapevine log bind accounts --queue audit --from earliest'],
  'log unbind': ['grapevine log unbind accounts --queue audit'],
  'log trim': [
    'grapevine log trim accounts --before 1000',
    'grapevine log trim events --partition 3 --before 500 --yes',
  ],
  'log append': [
    'grapevine log append accounts first second',
    'grapevine log append names ann --key admin --expect none     # fails if the key exists',
    'tail -f app.log | grapevine log append events',
    'grapevine log append accounts debit credit --atomic     # appends both records or neither',
    'grapevine log append events --file import.jsonl --transaction import --timeout 10m',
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
  'log recover': ['grapevine log recover accounts', 'grapevine log recover --yes'],
  'log delete': ['grapevine log delete accounts --yes', 'grapevine log delete accounts --group audit'],
  transaction: ['grapevine transaction list', 'grapevine transaction abort import'],
  'transaction list': ['grapevine transaction list', 'grapevine transaction list --namespace shop --json'],
  'transaction abort': ['grapevine transaction abort import', 'grapevine transaction abort import --yes'],
  request: ['grapevine request upper hello --timeout 5s'],
  respond: ["grapevine respond upper --exec 'tr a-z A-Z'"],
  status: ['grapevine status', 'grapevine status --json'],
  friends: ['grapevine friends'],
  peer: ['grapevine peer list', 'grapevine peer show shop-2'],
  'peer list': ['grapevine peer list', 'grapevine peer list --json'],
  'peer show': ['grapevine peer show shop-2'],
  'peer create': ['grapevine peer create shop-4'],
  'peer delete': ['grapevine peer delete shop-2', 'grapevine peer delete shop-2 --force'],
  user: ['grapevine user create shop', "grapevine user set-permissions shop --configure '.*' --write '.*' --read '.*'"],
  'user list': ['grapevine user list'],
  'user show': ['grapevine user show shop'],
  'user create': ['grapevine user create shop', 'tail -1 password.txt | grapevine user create billing --sqs'],
  'user set': ['grapevine user set shop --administrator'],
  'user delete': ['grapevine user delete shop'],
  'user password': ['grapevine user password shop', 'grapevine user password billing --no-sqs'],
  'user set-permissions': [
    "grapevine user set-permissions shop --configure '.*' --write '.*' --read '.*'",
    "grapevine user set-permissions billing --namespace shop --read '^invoices$'",
  ],
  'user clear-permissions': ['grapevine user clear-permissions billing --namespace shop'],
  namespace: ['grapevine namespace create shop', 'grapevine namespace list'],
  'namespace list': ['grapevine namespace list'],
  'namespace show': ['grapevine namespace show shop'],
  'namespace create': ['grapevine namespace create shop --max-queues 100'],
  'namespace set': ['grapevine namespace set shop --max-connections 500 --max-queues none'],
  'namespace delete': ['grapevine namespace delete shop --yes'],
  topic: ['grapevine topic list', 'grapevine topic show orders'],
  'topic list': ['grapevine topic list'],
  'topic show': ['grapevine topic show orders --json'],
  'topic create': ['grapevine topic create audit --max-age 30d --max-bytes 10GB --keep 5'],
  'topic set': ['grapevine topic set audit --max-age none', 'grapevine topic set prices --compact'],
  'topic delete': ['grapevine topic delete orders', 'grapevine topic delete test.one test.two --yes'],
  group: ['grapevine group list', 'grapevine group show orders billing'],
  'group list': ['grapevine group list', 'grapevine group list orders'],
  'group show': ['grapevine group show orders billing'],
  'group create': ['grapevine group create orders billing --type key-shared --from earliest'],
  'group set': ['grapevine group set orders billing --max-receives 10'],
  'group delete': ['grapevine group delete orders billing'],
  'group seek': ['grapevine group seek orders billing earliest', 'grapevine group seek orders billing 2h'],
  'group dead': ['grapevine group dead orders billing --max 10'],
  'group redrive': ['grapevine group redrive orders billing'],
  top: ['grapevine top', 'grapevine top --once --sort records'],
  why: ['grapevine why FEED/INDEX                         # the id of a record, from sub --json'],
  invite: ['grapevine invite', 'grapevine up --join "$(ssh other grapevine invite)"'],
  demo: ['grapevine demo', 'grapevine demo --peers 4 --seconds 30 --no-open'],
  doctor: ['grapevine doctor', 'grapevine doctor --json'],
  completion: [
    'source <(grapevine completion bash)              # in ~/.bashrc (zsh works the same way)',
    'grapevine completion fish',
  ],
  bench: ['grapevine bench', 'grapevine bench --size 1KiB --peers 5 --json', 'TMPDIR=/mnt/data grapevine bench'],
  sim: ['grapevine sim --runs 50', 'grapevine sim --seed 7 --report run.html'],
}

export function examplesOf(command?: Command): string {
  const path = command === undefined ? '' : pathOf(command)
  const lines = examples[path]
  return lines === undefined ? '' : `\nExamples:\n${lines.map((line) => `  ${line}`).join('\n')}`
}

/** Returns the words of a command after `grapevine`, such as `queue send`. */
export function pathOf(command: Command): string {
  const { parent } = command
  return parent === null ? '' : `${pathOf(parent)} ${command.name()}`.trim()
}
