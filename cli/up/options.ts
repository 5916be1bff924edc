/** The options of `grapevine up`, in the groups of its help. The first group is enough to run a cluster. */
import { type Command, Option } from 'commander'
import type { PeerOptions } from '../../node/index.ts'
import type { ListenerOptions } from '../../node/serve.ts'
import type { PlaceOptions } from '../connect/open.ts'
import { definitionsDescription } from '../definitions.ts'
import { age, atLeastOne, count, duration, each, folder, role, size, user } from '../options/argument.ts'
import { dialect, dialectHelp, serving } from '../options/serve.ts'
import { networkOptions } from '../options/shared-options.ts'

export interface UpOptions extends PlaceOptions {
  ephemeral?: boolean
  changeMesh?: boolean
  rejoin?: boolean
  name?: string
  zone?: string
  role?: PeerOptions['role']
  announce?: string[]
  link?: string[]
  linkListen?: string[]
  linkAnnounce?: string[]
  carry?: string[]
  keep?: number
  production?: boolean
  expectPeers?: number
  neverAlone?: boolean
  neverDrop?: boolean
  minFreeDisk?: number
  maxMemory?: number
  strict?: boolean
  dialect?: ListenerOptions['dialect']
  allowPush?: string[]
  definitions?: string
  monitor?: string
  serve?: ListenerOptions[]
  user?: Record<string, string>
  users?: string
  tokenKey?: string
  tokenIssuer?: string
  tokenAudience?: string
  oidcIssuer?: string
  oidcAudience?: string
  oidcClientId?: string[]
  oidcScopePrefix?: string
  oidcScopeClaim?: string[]
  oidcRole?: Record<string, string[]>
  pulsarMaxMessage?: number
  mqttSessionExpiry?: number
  mqttMaxBacklog?: number
  kafkaAdvertise?: string
  kafkaPartitions?: number
  kafkaAutoCreate: boolean
  tlsCert?: string
  tlsKey?: string
  tlsCa?: string
  syncEvery?: number
  maxAge?: number
  maxBytes?: number
  tracing?: boolean
  log: PeerOptions['logLevel']
}

export function addUpOptions(command: Command): Command {
  addFirstOptions(command.optionsGroup('Getting started:'))
  addClusterOptions(command.optionsGroup('Cluster:'))
  addLinkOptions(command.optionsGroup('Links to other clusters:'))
  addStorageOptions(command.optionsGroup('Storage and limits:'))
  addAccessOptions(command.optionsGroup('Logins and TLS:'))
  addProtocolOptions(command.optionsGroup('Protocols:'))
  addMonitoringOptions(command.optionsGroup('Monitoring:'))
  return command
}

const network = (flag: string) => networkOptions().find(({ long }) => long === flag) as Option

function addFirstOptions(command: Command): void {
  command
    .addOption(
      new Option('--data <dir>', 'the data directory (default: $XDG_DATA_HOME/grapevine/default)')
        .argParser(folder)
        .conflicts('ephemeral'),
    )
    .option(
      '--serve <list>',
      'the protocols to serve, separated by commas: `sqs`, `amqp` (0-9-1 and 1.0), `kafka`, `openwire`, `stomp`, `mqtt`, `pulsar`, `pulsar-admin`, `schema-registry` or `rabbitmq-api` (the RabbitMQ management API). `activemq` means `openwire,stomp,mqtt,amqp`, and `all` or `everything` means all ten. By default, they listen on 127.0.0.1, on the ports 9324 (sqs), 5672 (amqp), 9092 (kafka), 61616 (openwire), 61613 (stomp), 1883 (mqtt), 6650 (pulsar), 8080 (pulsar-admin), 8081 (schema-registry) and 15672 (rabbitmq-api). To choose an address, write it as in `sqs=10.0.0.5:9324`. A protocol can have several listeners, each with options as in `kafka=0.0.0.0:29092?plain&name=inside` (repeatable)',
      serving,
    )
    .addOption(network('--join'))
    .addOption(network('--mesh'))
    .addOption(network('--listen'))
    .addOption(
      new Option(
        '--production',
        'turn on --never-alone and --never-drop, expect three peers unless --expect-peers says otherwise, and refuse to start without a cluster secret or a data directory',
      ).conflicts('ephemeral'),
    )
}

function addClusterOptions(command: Command): void {
  command
    .option('--name <text>', 'the name of this peer in lists and in the web console (default: the host name)')
    .option('--zone <name>', 'the rack or site of this peer. Replicas and voters are spread over zones')
    .addOption(
      new Option(
        '--role <role>',
        'a guest is neither a replica nor a voter, and stores only what it uses, so it can be offline without harm to the cluster. A member that restarts as a guest first hands over (default: peer)',
      ).choices(['peer', 'guest']),
    )
    .option(
      '--announce <multiaddr>',
      'a public address at which other peers reach this peer, such as a forwarded port or a reverse proxy (repeatable)',
      each,
    )
    .addOption(network('--open'))
    .addOption(network('--no-discovery'))
    .option(
      '--expect-peers <n>',
      'the number of peers that a new cluster starts with. It is founded once a majority of them has met (default: the length of a --join list that names this peer)',
      atLeastOne,
    )
    .option(
      '--keep <n>',
      'the replication factor: how many peers store each topic, with or without subscribers (default: 3)',
      count,
    )
    .option('--carry <topic>', 'store this topic on this peer, even without a subscriber (repeatable)', each)
    .addOption(
      new Option(
        '--change-mesh',
        'allow the peer to move to another cluster, by starting with a different cluster secret than before, or with none. The peer shares its stored records with the new cluster',
      ).conflicts('ephemeral'),
    )
    .addOption(
      new Option(
        '--rejoin',
        'if the peer of the data directory was removed from its cluster, move its files to a subdirectory, and join as a new peer',
      ).conflicts('ephemeral'),
    )
}

function addLinkOptions(command: Command): void {
  command
    .option(
      '--link <invite>',
      'make this cluster a site of the hub that `link invite` printed this for. An invite is a secret, so give it in GRAPEVINE_LINK (repeatable)',
      each,
    )
    .option(
      '--link-listen <multiaddr>',
      'as a peer of a hub, accept the links of sites on this address, such as /ip4/0.0.0.0/tcp/4003 (repeatable)',
      each,
    )
    .option(
      '--link-announce <multiaddr>',
      'the public address at which sites reach --link-listen, such as a forwarded port or a reverse proxy (repeatable)',
      each,
    )
}

function addStorageOptions(command: Command): void {
  command
    .option('--ephemeral', 'keep all data in memory instead of in a data directory')
    .option(
      '--never-alone',
      'make one of two members wait for the other even if that member is known to be down. The cluster keeps this setting',
    )
    .option(
      '--no-never-alone',
      'let one of two members go on alone while the other is known to be down (the default of a new cluster)',
    )
    .option(
      '--never-drop',
      'let --max-age and --max-bytes also spare the records of a topic that a group or a durable subscription has not acknowledged. At the size limit, publishes then fail',
    )
    .addOption(
      new Option(
        '--sync-every <duration>',
        'sync to disk at this interval (at most 1h) instead of before each confirmation. This is faster, but a power cut loses the records written since the last sync',
      )
        .argParser(duration)
        .conflicts('ephemeral'),
    )
    .option(
      '--max-age <duration>',
      'remove records older than this, such as 30d, from topics (see --never-drop). Unacknowledged messages of queues and subjects, records without a second copy, and logs stay (default: keep all records)',
      age,
    )
    .option(
      '--max-bytes <size>',
      'the size limit of each topic and each queue, such as 10GB. Above the limit, a topic loses its oldest records (see --never-drop), and a queue refuses messages. Logs are not affected',
      size,
    )
    .option(
      '--min-free-disk <size>',
      'block publishers while the disk has less free space (default: 256MiB, or a tenth of a smaller disk)',
      size,
    )
    .option(
      '--max-memory <size>',
      "block publishers while the process uses more memory (default: 80 % of the container's or the machine's memory)",
      size,
    )
}

function addAccessOptions(command: Command): void {
  command
    .option(
      '--users <file>',
      'a file of users that the clients of --serve can log in as, with one NAME:PASSWORD per line',
    )
    .addOption(
      new Option(
        '--user <name:password>',
        'a user that the clients of --serve can log in as (repeatable). Use this option only for testing, because `ps` shows the password to everyone',
      )
        .argParser(user)
        .conflicts('users'),
    )
    .option('--oidc-issuer <url>', 'accept the access tokens of this OpenID Connect provider as passwords')
    .option('--oidc-audience <name>', 'the claim `aud` that an access token must have')
    .option('--oidc-client-id <id>', 'also accept the tokens of this client that have no `aud` (repeatable)', each)
    .option(
      '--oidc-scope-prefix <text>',
      'the prefix of the scopes that give permissions (default: the audience and a dot)',
    )
    .option(
      '--oidc-scope-claim <name>',
      'a further claim with scopes or roles, such as realm_access.roles (repeatable)',
      each,
    )
    .option('--oidc-role <role=scopes>', 'the scopes of a role, such as billing=read:shop/invoices (repeatable)', role)
    .option(
      '--token-key <file>',
      "the public key or shared secret that verifies the JSON Web Tokens of Pulsar's clients",
    )
    .option('--token-issuer <text>', 'the claim `iss` that the tokens of --token-key must have (default: any)')
    .option('--token-audience <name>', 'the claim `aud` that the tokens of --token-key must have (default: any)')
    .option('--tls-cert <file>', 'the TLS certificate, with its chain, for the ports that --serve and --api open (PEM)')
    .option('--tls-key <file>', 'the private key of the TLS certificate (PEM)')
    .option('--tls-ca <file>', 'the CA certificate (PEM) for verifying clients that log in with a client certificate')
}

function addProtocolOptions(command: Command): void {
  command
    .option('--definitions <file>', definitionsDescription)
    .option(
      '--allow-push <host>',
      "an HTTP endpoint that this peer may call for `queue push` and SNS: a host name, `*.example.org`, `*` for any public host, an IP address, a range such as 10.0.0.0/8, or `loopback`, each with an optional `:PORT`. If a host's address is not public, allow that address too (repeatable, default: none)",
      each,
    )
    .option(
      '--strict',
      "refuse the options of other systems that Grapevine cannot honour, and use the real brokers' defaults (default)",
    )
    .option('--no-strict', 'accept and report such options, as `grapevine dev` does')
    .option('--dialect <broker>', dialectHelp, dialect)
    .option(
      '--kafka-advertise <host[:port]>',
      'the address at which Kafka clients reach this peer. Clients learn all peers that have this option, and fail over between them',
    )
    .option(
      '--kafka-partitions <count>',
      'the number of partitions of a Kafka topic that is created without a number (default: 1)',
      Number,
    )
    .option('--no-kafka-auto-create', 'do not create a Kafka topic when a client first uses it')
    .option('--pulsar-max-message <size>', "the largest message of Pulsar's clients (default and at most: 5MiB)", size)
    .option(
      '--mqtt-session-expiry <duration>',
      "end an MQTT session that has been offline for this long, such as 7d, even if its client asked for more. The session's messages are lost (default: no limit)",
      age,
    )
    .option(
      '--mqtt-max-backlog <n>',
      "end an offline MQTT session when more messages than this wait for it. The session's messages are lost (default: no limit)",
      atLeastOne,
    )
}

function addMonitoringOptions(command: Command): void {
  command
    .option(
      '--api <host:port>',
      'the address of the API and the web console. An address other than loopback uses TLS and needs --tls-cert, unless it ends with `?plain`. `?tls` asks for TLS on loopback (default: on loopback, the port of the previous run, or a free port)',
    )
    .option(
      '--monitor <host:port>',
      'serve /metrics, /healthz and /readyz without a token on this address, which need not be loopback. To call it by a public DNS name, add `?advertise=NAME`, which Prometheus does not need',
    )
    .addOption(
      new Option(
        '--log <level>',
        'write diagnostic messages of this level to stderr, as JSON lines (default: warn)',
      ).choices(['silent', 'error', 'warn', 'info', 'debug']),
    )
    .option('--tracing', 'create OpenTelemetry spans. To export them, load an OpenTelemetry SDK with `node --import`')
    .option('--json', 'print a `ready` event and then all events of the peer as JSON lines')
}
