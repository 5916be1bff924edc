import { type Command, Option } from 'commander'
import { addConsumerOptions, execVariables, whereOption } from '../consume/options.ts'
import { addSourceOptions, valuesDescription } from '../input/source.ts'
import { argumentOf } from '../input/text.ts'
import type { Noun } from '../noun/noun.ts'
import { atLeastOne, count, delay, header, period } from '../options/argument.ts'
import { create, deleteExisting, pause, resume, set } from '../queue/change.ts'
import { defineCommit } from '../queue/commit.ts'
import { consume } from '../queue/consume.ts'
import { browse, purge, redrive } from '../queue/contents.ts'
import { definePush, unpush } from '../queue/push.ts'
import { receive, settle } from '../queue/receive.ts'
import { send } from '../queue/send.ts'
import { addAllSettings, addBasicSettings } from '../queue/settings.ts'
import { list, show } from '../queue/show.ts'
import { formatOption } from '../sub/template.ts'

export const queue: Noun = {
  name: 'queue',
  description: 'Manage and use work queues. A queue delivers each message to one consumer, at least once.',
  verbs: {
    list: {
      description: 'List the queues with their message counts.',
      define: (command) => command.action(list),
    },
    show: {
      description: 'Show the message counts, settings and bindings of a queue.',
      define: (command) => command.argument('<queue>').action(show),
    },
    create: {
      description: 'Create a queue. Fails if the queue exists with other settings than the given ones.',
      mayCreateData: true,
      define: (command) => addAllSettings(command.argument('<queue>')).action(create),
    },
    set: {
      description:
        'Change the settings of a queue on all peers. Takes the same settings as `queue create`, and keeps those that are left out. --fifo cannot change once the queue has had a message. Creates the queue if it does not exist.',
      mayCreateData: true,
      define: (command) => addAllSettings(command.argument('<queue>')).action(set),
    },
    delete: {
      description: 'Delete a queue and its messages on all peers. Its dead-letter queue stays.',
      define: (command) =>
        command
          .argument('<queue>')
          .option('--yes', 'do not ask for confirmation, even if the queue has messages')
          .action(deleteExisting),
    },
    send: {
      description: 'Send messages to a queue. Creates the queue if it does not exist.',
      mayCreateData: true,
      define: defineSend,
    },
    consume: {
      description: `Process the messages of a queue until Ctrl-C. Prints and acknowledges each message, or runs a command for it. The visibility timeout is extended while the command runs. Creates the queue if it does not exist. ${execVariables({ hasGroup: false })}`,
      mayCreateData: true,
      define: (command) =>
        addBasicSettings(addConsumerOptions(command.argument('<queue>'), 'message').addOption(where())).action(consume),
    },
    receive: {
      description:
        'Receive messages once, and print them. The receipt of each message goes to stderr, or into the JSON output with --json. A message is redelivered unless `queue ack` acknowledges it within the visibility timeout. Exits with 1 if there is no message. Creates the queue if it does not exist.',
      mayCreateData: true,
      define: (command) =>
        addBasicSettings(
          command
            .argument('<queue>')
            .option('--max <n>', 'receive at most this many messages', atLeastOne, 1)
            .option('--wait <duration>', 'how long to wait for the first message (default: do not wait)', delay)
            .addOption(where())
            .addOption(formatOption())
            .option('--ack', 'acknowledge each message as soon as it is printed'),
          {
            visibility:
              "how long these messages stay hidden from other consumers (default: the queue's visibility timeout)",
          },
        ).action(receive),
    },
    ack: { description: 'Acknowledge, requeue or reject received messages.', define: defineAck },
    commit: {
      description:
        'Send messages and acknowledge received messages in one atomic step. Creates the queues that it sends to.',
      mayCreateData: true,
      define: defineCommit,
    },
    browse: {
      description: 'Print the messages in a queue without receiving them.',
      define: (command) =>
        command
          .argument('<queue>')
          .option('--max <n>', 'print at most this many (default: 100)', atLeastOne)
          .addOption(whereOption('print only the matching messages'))
          .addOption(formatOption())
          .action(browse),
    },
    purge: {
      description:
        'Remove all messages from a queue. Refuses a topic. Asks for confirmation on a terminal, but not in a script.',
      define: (command) =>
        command
          .argument('<queue>')
          .option('--keep-in-flight', 'do not remove messages that were delivered and are still unacknowledged')
          .option('--yes', 'do not ask for confirmation')
          .action(purge),
    },
    redrive: {
      description: 'Move the dead letters of a queue back into the queue.',
      define: (command) =>
        command
          .argument('<queue>')
          .option('--max <n>', 'move at most this many (default: all)', atLeastOne)
          .option('--to <queue>', 'move the dead letters to this queue instead', argumentOf)
          .action(redrive),
    },
    pause: {
      description:
        'Stop the deliveries of a queue on all peers. The queue still accepts messages, and keeps its consumers.',
      define: (command) => command.argument('<queue>').action(pause),
    },
    resume: {
      description: 'Let a paused queue deliver again.',
      define: (command) => command.argument('<queue>').action(resume),
    },
    push: {
      description:
        'Make the cluster deliver a queue to an HTTP endpoint, as signed webhooks. Prints the secret, unless you give one. Only peers with `up --allow-push` call the endpoint. `queue show` shows the push. Creates the queue if it does not exist.',
      mayCreateData: true,
      define: definePush,
    },
    unpush: {
      description: 'Stop delivering a queue to its HTTP endpoint. The messages stay in the queue.',
      define: (command) => command.argument('<queue>').action(unpush),
    },
  },
}

function where(): Option {
  return whereOption('receive only the matching messages, and leave the others for other consumers')
}

function defineSend(command: Command): Command {
  addSourceOptions(command.argument('<queue>').argument('[values...]', valuesDescription))
    .option('--delay <duration>', 'deliver the messages only after this delay', delay)
    .option('--priority <n>', 'the priority, from 0 (lowest) to 9 (highest) (default: 4)', count)
    .option(
      '--tenant <name>',
      'the tenant that the messages belong to, such as a customer id. The queue serves tenants in turn, so that a busy tenant does not delay the others',
      argumentOf,
    )
    .option(
      '--group-id <id>',
      'the message group, which a FIFO queue requires. If you give this option and the queue does not exist, it is created as a FIFO queue',
      argumentOf,
    )
    .option('--sticky-group <name>', 'deliver all messages with this name to one consumer, in order', argumentOf)
    .option(
      '--dedup-id <id>',
      'the deduplication id. If several messages are sent with the same id within 5 minutes, only one is delivered',
      argumentOf,
    )
    .option(
      '--job-id <id>',
      'name the job, for the `job` commands. A job that the queue knows is not sent again',
      argumentOf,
    )
    .option(
      '--expires <duration>',
      'the time to live: the messages expire if no consumer has received them within this time',
      period,
    )
    .option('--header <name=value>', 'add this header to every message (repeatable)', header)
    .option(
      '--confirm <n>',
      'how many other peers must store each message (default: enough for a majority of the replicas)',
      count,
    )
    .option('--timeout <duration>', 'how long to wait for the confirmations (default: 30s)', period)
  return addBasicSettings(command).action(send)
}

function defineAck(command: Command): Command {
  const nack = new Option('--nack', 'requeue the messages, so that they are redelivered')
  const reject = new Option('--reject', 'move the messages to the dead-letter queue')
  const release = new Option(
    '--release',
    'the same as --nack without --delay. With either option, the delivery counts towards --max-receives',
  )
  const extend = new Option('--extend <duration>', 'extend the visibility timeout to this long from now')
  return command
    .argument('<queue>')
    .argument('<receipts...>', 'the receipts that `queue receive` printed')
    .addOption(nack.conflicts(['reject', 'release', 'extend']))
    .option('--delay <duration>', 'with --nack: redeliver the messages only after this delay', delay)
    .addOption(reject.conflicts(['release', 'extend']))
    .addOption(release.conflicts('extend'))
    .option('--reason <text>', 'with --nack or --reject: why the messages have failed', argumentOf)
    .addOption(extend.argParser(period))
    .action(settle)
}
