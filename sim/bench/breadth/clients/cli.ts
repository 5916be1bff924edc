/** The command line. Each figure includes the start of a process. `connectPeer` does the steps that are not timed. */
import { execFile } from 'node:child_process'
import { promisify } from 'node:util'
import { inBatches } from '../../batches.ts'
import type { Client, Lane, StoredKind, Target } from '../client.ts'
import { openConnected, tokenOf } from './peer.ts'

/** The messages of one command. They must fit into its arguments, because `subject publish` reads no input. */
const burst = { messages: 1_000, bytes: 2 ** 20 }

export async function openCli(target: Target): Promise<Client> {
  const peer = await openConnected(target)
  const env = { ...process.env, GRAPEVINE_API: `127.0.0.1:${target.port}`, GRAPEVINE_TOKEN: tokenOf(target) }
  const run = async (args: string[], input?: string): Promise<string> => {
    const running = promisify(execFile)(process.execPath, [target.files.command, ...args], { env, maxBuffer: Infinity })
    running.child.stdin?.end(input)
    const { stdout } = await running.catch(({ stderr }) => {
      throw new Error(`${args.slice(0, 2).join(' ')}: ${stderr}`)
    })
    return stdout.trimEnd()
  }
  const piped =
    (...verb: string[]): Lane['sender'] =>
    (name) =>
      inBatches(burst.messages, (bodies) => run([...verb, name], bodies.join('\n')))
  const laneOf = (kind: StoredKind, sender: Lane['sender'], consuming: (name: string) => string[]): Lane => ({
    burst,
    prepare: peer[kind].declare,
    declare: (name) => run([kind, 'create', name]),
    sender,
    async consume(name, { count, take }) {
      const lines = await run([...consuming(name), '--count', String(count)])
      // `subject subscribe` prints the subject before each value.
      for (const line of lines.split('\n')) take(line.replace(/^\S+\s+/, ''))
      return () => undefined
    },
  })
  const earliest = ['--from', 'earliest']
  return {
    queue: laneOf('queue', piped('queue', 'send'), (name) => ['queue', 'consume', name]),
    topic: laneOf('topic', piped('pub'), (name) => ['sub', name, '--name', name, ...earliest]),
    subject: laneOf(
      'subject',
      (name) => inBatches(burst.messages, (bodies) => run(['subject', 'publish', name, ...bodies])),
      (name) => ['subject', 'subscribe', name, '--name', name],
    ),
    log: laneOf('log', piped('log', 'append'), (name) => ['log', 'consume', name, name, ...earliest]),
    responder: async (name) => ({
      ...(await peer.responder(name)),
      request: async (body) => JSON.parse(await run(['request', name], JSON.stringify(body))),
    }),
  }
}
