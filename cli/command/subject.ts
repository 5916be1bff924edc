import type { Command } from 'commander'
import { whereOption } from '../consume/options.ts'
import type { Noun } from '../noun/noun.ts'
import { atLeastOne, duration, header } from '../options/argument.ts'
import { changeBinding, clear, publish, unsubscribe } from '../subject/change.ts'
import { bindings, retained, subscribe, subscribers } from '../subject/show.ts'

const filter = 'a subject, in which + stands for one level and a final # for all remaining levels'

export const subject: Noun = {
  name: 'subject',
  description: 'Use subjects, which are also the topics of MQTT, JMS and STOMP clients.',
  verbs: {
    publish: {
      description: 'Publish messages to a subject.',
      mayCreateData: true,
      define: (command) =>
        command
          .argument('<subject>', 'a name such as home/kitchen/temperature')
          .argument('<values...>', 'each value is sent as one message')
          .option('--retain', 'also keep the last value for later subscribers')
          .option('--header <name=value>', 'add this header to every message (repeatable)', header)
          .option('--expires <duration>', 'stop delivering the messages after this time', duration)
          .action(publish),
    },
    subscribe: {
      description: 'Print the messages that match a filter. Each line has the subject and the value.',
      mayCreateData: true,
      define: (command) =>
        command
          .argument('<filter>', filter)
          .option('--name <name>', 'subscribe durably, so that messages wait while the command is not running')
          .option('--retained', 'begin with the retained values')
          .addOption(whereOption('print only the matching messages'))
          .option('--count <n>', 'stop after this many messages', atLeastOne)
          .action(subscribe),
    },
    retained: {
      description: 'Print the retained values that match a filter.',
      define: (command) =>
        command
          .argument('<filter>', filter)
          .option('--max <n>', 'print at most this many values (default: 1000)', atLeastOne)
          .action(retained),
    },
    clear: {
      description: 'Remove the retained value of a subject.',
      define: (command) => command.argument('<subject>').action(clear),
    },
    subscribers: {
      description: 'List the durable subscribers, including the sessions of MQTT clients.',
      define: (command) => command.action(subscribers),
    },
    unsubscribe: {
      description: 'Delete a durable subscriber on all peers. The messages that wait for it are lost.',
      define: (command) =>
        command
          .argument('<name>', 'a name that `subject subscribers` lists')
          .option('--yes', 'do not ask for confirmation')
          .action(unsubscribe),
    },
    bind: {
      description:
        'Bind a queue or a log to a filter. It receives the matching messages that are published afterwards.',
      mayCreateData: true,
      define: (command) => defineBinding(command, 'bind'),
    },
    unbind: {
      description:
        'Remove the binding of a queue or a log to a filter. Give the same selector as when you created the binding.',
      define: (command) => defineBinding(command, 'unbind'),
    },
    bindings: {
      description: 'List the bindings of queues and logs to filters.',
      define: (command) => command.action(bindings),
    },
  },
}

function defineBinding(command: Command, change: 'bind' | 'unbind'): Command {
  return command
    .argument('<filter>', filter)
    .argument('[queue]', 'the queue that receives the messages')
    .option('--log <name>', 'append the messages to this log instead, with their subjects as keys')
    .addOption(whereOption('store only the matching messages'))
    .action((bound, queue, options) => changeBinding(change, bound, queue, options))
}
