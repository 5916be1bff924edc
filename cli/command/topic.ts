import type { Command } from 'commander'
import type { Noun } from '../noun/noun.ts'
import { atLeastOne } from '../options/argument.ts'
import { addKeepingOptions, orNone } from '../options/keeping.ts'
import { create, remove, set } from '../topic/change.ts'
import { list, show } from '../topic/show.ts'

export const topic: Noun = {
  name: 'topic',
  description: 'Manage topics. `grapevine pub` publishes to a topic, and `grapevine sub` reads from it.',
  verbs: {
    list: {
      description: 'List the topics, with the number of records and bytes that this peer stores for each topic.',
      define: (command) => command.action(list),
    },
    show: {
      description: 'Show the size, replicas, settings and consumer groups of a topic.',
      define: (command) => command.argument('<topic>').action(show),
    },
    create: {
      description:
        'Create a topic. Fails if the topic exists with other settings than the given ones. Publishing to a new name also creates a topic.',
      define: (command) => addSettings(command).action(create),
    },
    set: {
      description:
        'Change the settings of a topic on all peers. The value `none` removes a limit. Creates the topic if it does not exist.',
      define: (command) => addSettings(command).action(set),
    },
    delete: {
      description:
        'Delete topics on all peers. This also deletes their records, groups and durable subscriptions, and a queue of the same name.',
      define: (command) =>
        command
          .argument('<topics...>')
          .option('--yes', 'do not ask for confirmation, even if a topic has records or consumers')
          .action(remove),
    },
  },
}

function addSettings(command: Command): Command {
  const keep = 'the replication factor: how many peers store this topic (default: the --keep of `grapevine up`)'
  command.argument('<topic>').option('--keep <n>', keep, orNone(atLeastOne))
  return addKeepingOptions(command)
}
