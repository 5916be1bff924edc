/**
 * A process that publishes, subscribes, and works for a group and a queue until SIGTERM: `node member.ts ENTRY OPTIONS`.
 * ENTRY is the file that exports `createPeer`. Prints a line of JSON for each step, at once.
 */
import { writeSync } from 'node:fs'
import { setTimeout as sleep } from 'node:timers/promises'
import { pathToFileURL } from 'node:url'
import { type LogName, logNames, routeToJobs, useLog } from './member-logs.ts'

export interface MemberOptions {
  name: string
  data: string
  listen: string
  join: string[]
  /** Also uses ordered logs, and sends its jobs through an exchange. */
  usesLogs: boolean
  /** The log that this member creates. */
  creates?: LogName | undefined
  /** More options of `createPeer`. */
  safety: { mesh?: string; neverAlone?: boolean; production?: boolean }
}

/**
 * `sent`: confirmed. `placed`: appended, with the offset. `heard`: read on this peer. `did` and `done`: begun and
 * acknowledged, for the group or the queue. `strict`: at the end, the metadata needed a majority.
 */
export interface MemberLine {
  type: 'ready' | 'sent' | 'placed' | 'heard' | 'did' | 'done' | 'failed' | 'strict'
  of: 'topic' | 'group' | 'queue' | LogName
  value: string
}

const say = (type: MemberLine['type'], of: MemberLine['of'] = 'topic', value = ''): void => {
  writeSync(1, `${JSON.stringify({ type, of, value } satisfies MemberLine)}\n`)
}

const [entry = '', text = ''] = process.argv.slice(2)
const { name, usesLogs, creates, safety, ...options } = JSON.parse(text) as MemberOptions
const door = pathToFileURL(entry).href
const { createPeer } = (await import(door)) as typeof import('../../node/index.ts')
const peer = await createPeer({ ...options, ...safety, listen: [options.listen], discover: false })
const topic = peer.topic<string>('readings')
const queue = peer.queue<string>('jobs')
let isQuiet = false

async function publish(of: MemberLine['of'], send: (value: string) => Promise<unknown>): Promise<void> {
  // The process number keeps the values of one run apart from those of the next.
  for (let at = 0; !isQuiet; at++) {
    const value = `${name}-${process.pid}-${at}`
    const begun = performance.now()
    await send(value).then(
      () => say('sent', of, value),
      (error) => say('failed', of, `${value}: ${error}`),
    )
    // On a busy machine, a new peer would not catch up with publishers that send as fast as they can.
    await sleep(Math.min(2_000, Math.max(20, 3 * (performance.now() - begun))))
  }
}

async function hear(): Promise<void> {
  for await (const record of topic.subscribe({ name, from: 'earliest' })) {
    say('heard', 'topic', record.value)
    await record.ack()
  }
}

async function work(of: 'group' | 'queue', records: AsyncIterable<{ value: string; ack(): Promise<void> }>) {
  for await (const record of records) {
    say('did', of, record.value)
    await sleep(5)
    await record.ack().then(
      () => say('done', of, record.value),
      (error) => say('failed', of, `${record.value}: ${error}`),
    )
  }
}

process.once('SIGUSR2', () => {
  isQuiet = true
})
process.once('SIGTERM', async () => {
  isQuiet = true
  await Promise.all(publishing)
  if (safety.production && (await peer.status()).strictMetadata) say('strict')
  await peer.drain()
  await peer.close()
})
// Stops at its standard input's end: the test may be killed.
process.stdin.resume().once('end', () => process.exit(1))
const send = usesLogs ? await routeToJobs(peer) : (value: string) => queue.send(value)
if (creates !== undefined) {
  // So that all three peers vote.
  while ((await peer.friends()).length < 2) await sleep(50)
  await peer.log(creates).create()
}
const publishing = [publish('topic', (value) => topic.publish(value)), publish('queue', send)]
if (usesLogs) publishing.push(...logNames.map((log) => useLog(peer, log, { say, publish, isQuiet: () => isQuiet })))
say('ready')
const group = topic.group('workers', { from: 'earliest' })
await Promise.all([
  hear(),
  work('group', group.consume({ concurrency: 4 })),
  work('queue', queue.consume({ concurrency: 4 })),
])
process.stdin.destroy()
