/** OpenWire and Pulsar, through their Java clients. `../java/Commands.java` describes the lines between the two. */
import { execFileSync, spawn } from 'node:child_process'
import { delimiter, join } from 'node:path'
import { createInterface } from 'node:readline'
import type { Client, Inbox, Lane, StoredKind, Target } from '../client.ts'

export async function openJms(target: Target): Promise<Client> {
  const laneOf = start('JmsCommands', process.env.ACTIVEMQ_CLASSPATH, target)
  return { queue: laneOf('queue'), subject: laneOf('subject') }
}

export async function openPulsar(target: Target): Promise<Client> {
  return { log: start('PulsarCommands', process.env.PULSAR_CLASSPATH, target)('log') }
}

function start(main: string, libraries = '', { port, folder }: Target): (kind: StoredKind) => Lane {
  const classes = join(folder, 'classes')
  const sources = ['Commands', main].map((name) => join(import.meta.dirname, `../java/${name}.java`))
  execFileSync('javac', ['-proc:none', '-cp', libraries, '-d', classes, ...sources])
  const program = spawn('java', ['-Xmx1G', '-cp', libraries + delimiter + classes, main, String(port)])
  const waiting = new Map<string, () => void>()
  const inboxes = new Map<string, Inbox>()
  let nextId = 0
  let log = ''
  program.stderr.on('data', (text) => {
    log = `${log}${text}`.slice(-500)
  })
  program.on('close', () => {
    throw new Error(`the Java client has ended: ${log}`)
  })
  createInterface(program.stdout).on('line', (line) => {
    const [verb, subject = '', body = ''] = line.split(' ', 3)
    if (verb === 'got') inboxes.get(subject)?.take(body)
    if (verb !== 'done') return
    waiting.get(subject)?.()
    waiting.delete(subject)
  })
  const ask = (...words: string[]) =>
    new Promise<void>((resolve) => {
      const id = String(nextId++)
      waiting.set(id, resolve)
      program.stdin.write(`${id} ${words.join(' ')}\n`)
    })
  return (kind) => ({
    declare: (name) => ask('declare', kind, name),
    sender: (name) => (body) => ask('send', kind, name, body),
    async consume(name, inbox) {
      inboxes.set(name, inbox)
      await ask('consume', kind, name)
      return () => ask('stop', kind, name)
    },
  })
}
