import { type Command, Option } from 'commander'
import { addGroupSettings, groupOptions } from '../consume/options.ts'
import { create, remove, set } from '../group/change.ts'
import { dead, redrive, seek } from '../group/records.ts'
import { list, show } from '../group/show.ts'
import type { Noun } from '../noun/noun.ts'
import { atLeastOne, start } from '../options/argument.ts'

export const group: Noun = {
  name: 'group',
  description:
    'Manage consumer groups on topics and logs. `grapevine consume` and `grapevine log consume` join a group.',
  verbs: {
    list: {
      description: 'List the consumer groups with their members and lag.',
      define: (command) =>
        command.argument('[source]', 'list only the groups of this topic or log').addOption(kind()).action(list),
    },
    show: {
      description: 'Show the settings, members and lag of a group.',
      define: (command) => named(command).action(show),
    },
    create: {
      description:
        'Create a group without consuming from it. Records from the start position onwards then wait for the first consumer. If SOURCE is a log, the only setting is --from. If a topic and a log have the same name, the group is created on the log unless you give `--kind topic`. Fails if the group exists with other settings than the given ones.',
      define: (command) => addGroupSettings(named(command)).action(create),
    },
    set: {
      description:
        'Change the lease and the dead-letter settings of a group on a topic. The settings --type and --where are fixed when the group is created. For a group on a log, give the settings to each `log consume` command instead.',
      define: (command) =>
        named(command)
          .addOption(groupOptions.maxReceives())
          .addOption(groupOptions.deadLetter('TOPIC'))
          .addOption(groupOptions.leaseMs())
          .action(set),
    },
    delete: {
      description:
        'Delete a group and its progress on all peers. Its consumers stop with an error. The topic or log stays.',
      define: (command) =>
        named(command).option('--yes', 'do not ask for confirmation, even if the group has consumers').action(remove),
    },
    seek: {
      description:
        'Move a group to another position. The group delivers all records from that position on, even those that it has already acknowledged, and skips earlier records.',
      define: (command) =>
        named(command).argument('<to>', 'earliest, latest, a duration ago (10m) or a date', start).action(seek),
    },
    dead: {
      description:
        'Print the dead letters of a group without removing them. For a group on a log whose consumers were started with --dead-letter, use `log dead` instead, with the same --dead-letter.',
      define: (command) =>
        named(command).option('--max <n>', 'print at most this many (default: 100)', atLeastOne).action(dead),
    },
    redrive: {
      description:
        'Deliver the dead letters of a group again. Other groups and subscribers do not receive them. For a group on a log whose consumers were started with --dead-letter, use `log redrive` instead, with the same --dead-letter.',
      define: (command) =>
        named(command).option('--max <n>', 'redrive at most this many (default: all)', atLeastOne).action(redrive),
    },
  },
}

function named(command: Command): Command {
  return command.argument('<source>', 'the topic or log that the group reads').argument('<group>').addOption(kind())
}

function kind(): Option {
  const description = 'whether SOURCE is a topic or a log, in case a topic and a log have the same name'
  return new Option('--kind <kind>', description).choices(['topic', 'log'])
}
