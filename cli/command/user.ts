import type { Command } from 'commander'
import type { Noun } from '../noun/noun.ts'
import { clearPermissions, create, remove, set, setPassword, setPermissions } from '../user/change.ts'
import { list, show } from '../user/show.ts'

const sqs = 'store the password unhashed on all peers, so that it also works as an SQS secret key'
const administrator = 'let the user manage all namespaces through the HTTP API, the web console and the admin APIs'
const readOnly = 'let the user see the state of the whole cluster, but no messages, and change nothing'

export const user: Noun = {
  name: 'user',
  description: 'Manage the users that the clients of AMQP, Kafka and the other protocols log in with.',
  verbs: {
    list: {
      description: 'List the users with their permissions.',
      define: (command) => command.action(list),
    },
    show: {
      description: 'Show the login methods and permissions of a user.',
      define: (command) => command.argument('<user>').action(show),
    },
    create: {
      description:
        'Create a user, who has no permissions yet. The password is read from the terminal or from stdin. Once the cluster has a user, the clients of all protocols must log in.',
      define: (command) =>
        command
          .argument('<name>', 'the name of the new user')
          .option('--administrator', administrator)
          .option('--read-only', readOnly)
          .option('--sqs', sqs)
          .option('--no-password', 'create a user who logs in only with a certificate')
          .action(create),
    },
    set: {
      description:
        'Grant or revoke the administrator role or the read-only role. `user password` and `user set-permissions` change the other settings of a user.',
      define: (command) =>
        command
          .argument('<user>')
          .option('--administrator', administrator)
          .option('--no-administrator', 'revoke the administrator role')
          .option('--read-only', readOnly)
          .option('--no-read-only', 'revoke the read-only role')
          .action(set),
    },
    delete: {
      description: "Delete a user, and close the user's connections on all peers.",
      define: (command) => command.argument('<user>').action(remove),
    },
    password: {
      description: 'Change the password of a user. The password is read from the terminal or from stdin.',
      define: (command) =>
        command
          .argument('<user>')
          .option('--sqs', sqs)
          .option('--no-sqs', 'store only a hash of the password, so that the user cannot use SQS')
          .action(setPassword),
    },
    'set-permissions': {
      description:
        'Replace the permissions of a user in a namespace. Each permission is a regular expression over the names of queues and exchanges. A permission that is left out matches no name.',
      define: (command) =>
        inNamespace(command)
          .option('--configure <pattern>', 'the queues and exchanges that the user may declare and delete')
          .option('--write <pattern>', 'the queues and exchanges that the user may send to')
          .option('--read <pattern>', 'the queues and exchanges that the user may receive from')
          .action(setPermissions),
    },
    'clear-permissions': {
      description: 'Remove all permissions of a user in a namespace.',
      define: (command) => inNamespace(command).action(clearPermissions),
    },
  },
}

function inNamespace(command: Command): Command {
  return command.argument('<user>').option('--namespace <name>', 'the namespace, which AMQP calls a vhost', '/')
}
