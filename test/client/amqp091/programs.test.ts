/** Programs in other languages use AMQP with their usual clients: all at once, each in a vhost of its own. */
import { execFile } from 'node:child_process'
import { join } from 'node:path'
import { promisify } from 'node:util'
import * as assert from 'uvu/assert'
import { endpointOf } from '../../gateway/amqp091/endpoint.ts'
import { isRun, type Suite, suite } from '../../helper/suite.ts'

const test = suite('client')
const run = promisify(execFile)

type Command = [command: string, ...args: string[]]

interface Program {
  part?: Suite
  /** Succeeds if the program can run here. */
  needs: Command
  missing: string
  /** The endpoint comes behind it. */
  command: Command
  prints: readonly string[]
}

const place = (file: string) => join(import.meta.dirname, file)
const isAsked = process.env.GRAPEVINE_JAVA === '1'

const withPika: Pick<Program, 'needs' | 'missing'> = {
  needs: ['python3', '-c', 'import pika'],
  missing: 'python3 with pika is not here',
}
const withJava: Pick<Program, 'needs' | 'missing'> = {
  needs: isAsked ? ['mvn', '--version'] : ['false'],
  missing: isAsked ? 'Maven and Java are not here' : 'it downloads libraries for long: set GRAPEVINE_JAVA=1',
}

/** Of what RabbitMQ teaches, in any language. */
const tutorials = [
  'hello world: Hello World!',
  'work queues: 15 redelivered=true',
  'publish/subscribe: news news',
  'routing: error warning',
  'topics: kern.info cron.critical kern.critical',
  'rpc: 7:49 8:64',
  'publisher confirms: 200',
]

const programs: Record<string, Program> = {
  'tutorials with pika': { ...withPika, command: ['python3', place('tutorials.py')], prints: tutorials },
  'tutorials with Go': {
    // Compiling the client takes much longer than the test.
    part: test.release,
    needs: ['go', 'mod', 'download', '-C', place('go')],
    missing: 'Go is not here, or cannot fetch the client',
    command: ['go', 'run', '-C', place('go'), '.'],
    prints: tutorials,
  },
  'tutorials with Java': {
    ...withJava,
    command: ['bash', place('java/run.sh'), 'Tutorials.java'],
    prints: tutorials,
  },
  'Spring AMQP': {
    ...withJava,
    command: ['bash', place('java/run.sh'), 'Spring.java'],
    prints: ['waiting: 1', 'handled: tea again', 'left: 0', 'answer: 49'],
  },
  'pika with lost messages, headers and transactions': {
    ...withPika,
    command: ['python3', place('flow.py')],
    prints: [
      '{"returned": ["lost"], "got": ["one", false, "text/plain", {"a": 1, "b": [true, null]}], "again": ["one", true], "routed": ["logs", "eu.fr", "bonjour"], "left": 1, "refused": 404}',
    ],
  },
  'Celery with results and a task that asks for another try': {
    needs: ['python3', '-c', 'import celery, amqp'],
    missing: 'python3 with Celery is not here',
    command: ['python3', place('worker.py')],
    prints: [JSON.stringify(Array.from({ length: 10 }, (_, at) => [at * 2, at === 3 ? 1 : 0])).replaceAll(',', ', ')],
  },
}

const works = ([command, ...args]: Command) =>
  run(command, args).then(
    () => true,
    () => false,
  )
const runnable = await Promise.all(
  Object.entries(programs).map(async ([name, { part = test, ...program }]) => {
    if (!isRun(part)) return []
    if (await works(program.needs)) return [{ name, part, ...program }]
    part.skip(name, program.missing)
    return []
  }),
).then((found) => found.flat())

for (const [part, here] of Map.groupBy(runnable, ({ part }) => part))
  part(
    `programs in ${part === test ? 'Python and Java' : 'Go'} print what they do with RabbitMQ`,
    async ({ use }) => {
      const { server } = await endpointOf(use)
      const printed = await Promise.all(
        here.map(async ({ name, command: [program, ...args] }, at) => {
          const ended = run(program, [...args, `${server.endpoint}/vhost${at}`])
          // The others go on, and the comparison shows the error.
          const { stdout } = await ended.catch((error) => ({ stdout: String(error) }))
          return [name, stdout.trim().split('\n')]
        }),
      )
      assert.equal(Object.fromEntries(printed), Object.fromEntries(here.map(({ name, prints }) => [name, prints])))
    },
    { deadlineMs: 300_000 },
  )

test.run()
