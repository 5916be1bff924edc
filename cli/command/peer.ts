import { Option } from 'commander'
import type { Noun } from '../noun/noun.ts'
import { period, size } from '../options/argument.ts'
import { create } from '../peer/create.ts'
import { remove } from '../peer/delete.ts'
import { rebalance } from '../peer/rebalance.ts'
import { list, show } from '../peer/show.ts'

const peerArgument = 'the name of the peer, its id, or the last six characters of its id'

export const peer: Noun = {
  name: 'peer',
  description:
    'Manage the members of the cluster. There is no `peer set`, because the name and settings of a peer are options of `grapevine up`: restart the peer to change them.',
  verbs: {
    list: {
      description: 'List the members of the cluster, including those that are not running, and below them the guests.',
      define: (command) =>
        command.option('--guests', 'list only the guests. With --json, they are not listed otherwise').action(list),
    },
    show: {
      description:
        'Show the state, addresses and replicas of a member, and the log partitions for which it is a voter.',
      define: (command) => command.argument('<peer>', peerArgument).action(show),
    },
    create: {
      description:
        'Print the command that starts a new member. The member joins the cluster when you run that command, which contains the cluster secret.',
      define: (command) => command.argument('<name>', 'the name of the new peer').action(create),
    },
    delete: {
      description:
        'Remove a running or dead peer from the cluster. Other members first copy its data and replace it as a voter of logs.',
      define: (command) =>
        command
          .argument('<peer>', peerArgument)
          .option(
            '--force',
            'remove a peer that is not running, even without a majority. Says first what may be lost, and recovers the logs that need it',
          )
          .option('--timeout <duration>', 'how long to wait for the data to move (default: 1h)', period)
          .action(remove),
    },
    rebalance: {
      description:
        'Spread the replicas and leaders of logs, queues and groups evenly over the running members. The moves continue if the command or any peer stops.',
      define: (command) =>
        command
          .option('--dry-run', 'only show the plan')
          .option('--rate <size>', 'the average bytes per second to copy, for the whole cluster (default: 32MiB)', size)
          .option('--no-wait', 'exit when the plan is stored')
          .option('--timeout <duration>', 'how long to wait for the moves (default: 1h)', period)
          .addOption(new Option('--cancel', 'withdraw the unfinished moves').conflicts(['rate', 'timeout']))
          .addOption(
            new Option('--status', 'only show the load of each member and the unfinished moves').conflicts([
              'dryRun',
              'rate',
              'timeout',
              'cancel',
            ]),
          )
          .action(rebalance),
    },
  },
}
