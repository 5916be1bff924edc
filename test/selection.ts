/** Decides which test files a run of `test/run.ts` has, and in which order. */
import { globSync, readFileSync } from 'node:fs'
import { dirname, join, relative, resolve } from 'node:path'

export interface Selection {
  files: string[]
  /** Whether types, lint and unused code are checked too. */
  hasChecks: boolean
}

/** Tests that need Python, Go, Java or the AWS command line. They run with `--clients`, or when they are named. */
const clients = [
  'test/client/amqp091/programs.test.ts',
  'test/client/amqp10/qpid.test.ts',
  'test/client/jms/java.test.ts',
  'test/client/jms/manual.test.ts',
  'test/client/kafka/connect.test.ts',
  'test/client/kafka/java.test.ts',
  'test/client/kafka/programs.test.ts',
  'test/client/kafka/streams.test.ts',
  'test/client/kafka/tools.test.ts',
  'test/client/mqtt/programs.test.ts',
  'test/client/pulsar-admin/java.test.ts',
  'test/client/pulsar/manual.test.ts',
  'test/client/pulsar/programs.test.ts',
  'test/client/pulsar/python.test.ts',
  'test/client/schema-registry/serializers.test.ts',
  'test/client/sqs/boto3.test.ts',
  'test/client/sqs/celery.test.ts',
  'test/client/sqs/java.test.ts',
  'test/client/sqs/users.test.ts',
  'test/client/stomp/python.test.ts',
  'test/differential/jms/recorded.test.ts',
]

/** Long runs, which only run when they or their room are named. */
const long = ['test/process/activemq-hosts.test.ts', 'test/process/pulsar-hosts.test.ts', 'test/sim/soak.test.ts']

/** Started first, so that the end of the run does not wait for them alone. */
const longest = [
  'test/process/',
  'test/sim/run',
  'test/cli/command',
  'test/pack',
  'test/peer/',
  'test/docs',
  'test/guides',
  'test/released/',
]

/** A test that imports one of these, also through other files, starts whole peers, a simulated world or processes. */
const costly = [
  'node/peer/peer.ts',
  'node/index.ts',
  'node/network/host/host.ts',
  'sim/world/time.ts',
  'node:child_process',
]

function isQuick(root: string, path: string): boolean {
  const reached = new Set([path])
  for (const file of reached) {
    if (costly.includes(file)) return false
    if (!file.endsWith('.ts')) continue
    for (const [, to = ''] of readFileSync(join(root, file), 'utf8').matchAll(/^import (?!type )[^']*'([^']+)'/gm))
      reached.add(to.startsWith('.') ? join(dirname(file), to) : to)
  }
  return true
}

/** `args`: folders and files, `--quick`, `--clients`, or nothing for all tests but `clients` and `long`. */
export function select(root: string, args: readonly string[]): Selection {
  const all = globSync('test/**/*.test.ts', { cwd: root })
    .sort()
    .sort((a, b) => rankOf(a) - rankOf(b))
  const usual = all.filter((path) => !clients.includes(path) && !long.includes(path))
  if (args.length === 0) return { files: usual, hasChecks: true }
  if (args.includes('--quick')) return { files: usual.filter((path) => isQuick(root, path)), hasChecks: true }
  const wanted = args.flatMap((arg) => (arg === '--clients' ? clients : [relative(root, resolve(arg))]))
  const files = all.filter((path) => wanted.some((start) => path === start || path.startsWith(`${start}/`)))
  return { files, hasChecks: false }
}

function rankOf(path: string): number {
  const place = longest.findIndex((start) => path.startsWith(start))
  return place < 0 ? longest.length : place
}
