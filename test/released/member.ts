/**
 * A process that publishes, subscribes, and works for a group and two queues until SIGTERM: `node member.ts ENTRY
 * OPTIONS`. ENTRY is the file that exports `createPeer`. Prints a line of JSON for each step, at once.
 */
import { writeSync } from 'node:fs'
import { setTimeout as sleep } from 'node:timers/promises'
import { pathToFileURL } from 'node:url'

export interface MemberOptions {
  name: string
  data: string
  listen: string
  join: string[]
  /** The release puts a queue on a log only if it is asked to. */
  isReleased: boolean
}

/** `sent`: confirmed. `placed`: appended, with the offset. `heard`: read here. `did`, `done`: begun, acknowledged. */
export interface MemberLine {
  type: 'ready' | 'sent' | 'placed' | 'heard' | 'did' | 'done' | 'failed'
  of: 'topic' | 'group' | 'classic' | 'on-log' | 'log'
  value: string
}

const say = (type: MemberLine['type'], of: MemberLine['of'] = 'topic', value = ''): void => {
  writeSync(1, `${JSON.stringify({ type, of, value } satisfies MemberLine)}\n`)
}

const [entry = '', text = ''] = process.argv.slice(2)
const { name, listen, isReleased, ...place } = JSON.parse(text) as MemberOptions
const { createPeer } = (await import(pathToFileURL(entry).href)) as typeof import('../../node/index.ts')
const peer = await createPeer({ ...place, mesh: 'upgrade', listen: [listen], discover: false, confirmTimeoutMs: 5_000 })
const topic = peer.topic<string>('readings')
const log = peer.log<string>('ledger')
const onLog = () => peer.queue<string>('payments', isReleased ? { engine: 'log' } : {})
let isQuiet = false
let isStopping = false

/** Tries again during an outage, as an application would. */
async function persist<T>(of: MemberLine['of'], act: () => Promise<T>): Promise<T | undefined> {
  while (!isStopping) {
    try {
      return await act()
    } catch (error) {
      say('failed', of, String(error))
      await sleep(500)
    }
  }
  return undefined
}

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
    await sleep(Math.min(2_000, Math.max(50, 3 * (performance.now() - begun))))
  }
}

async function route(value: string): Promise<unknown> {
  return (await peer.exchange<string>('work')).publish(value, { route: 'job', mandatory: true })
}

async function append(value: string): Promise<void> {
  say('placed', 'log', `${(await log.append(value)).offset} ${value}`)
}

async function hear(): Promise<void> {
  for await (const record of topic.subscribe({ name, from: 'earliest' })) {
    say('heard', 'topic', record.value)
    record.ack().catch((error) => say('failed', 'topic', `${record.value}: ${error}`))
  }
}

let nextOffset = 0
async function read(): Promise<void> {
  for await (const { offset, value } of log.read({ from: nextOffset })) {
    say('heard', 'log', `${offset} ${value}`)
    nextOffset = offset + 1
  }
}

async function work(of: MemberLine['of'], records: AsyncIterable<{ value: string; ack(): Promise<void> }>) {
  for await (const record of records) {
    say('did', of, record.value)
    await record.ack().then(
      () => say('done', of, record.value),
      (error) => say('failed', of, `${record.value}: ${error}`),
    )
  }
}

process.once('SIGUSR2', () => {
  isQuiet = true
})
// The publishers are still at work when the peer drains.
process.once('SIGTERM', async () => {
  isQuiet = isStopping = true
  await peer.drain()
  await peer.close()
  process.exit(0)
})
// Stops at its standard input's end: the test may be killed.
process.stdin.resume().once('end', () => process.exit(1))
say('ready')
if (!(await peer.logs()).some((each) => each.name === 'ledger')) {
  // So that all three peers vote.
  while ((await peer.friends()).length < 2) await sleep(50)
  await persist('log', async () => {
    await peer.exchange('work', { type: 'direct' })
    await peer.queue('jobs').bind('work', { route: 'job' })
    await onLog().stats()
    await log.create()
  })
}
await Promise.all([
  publish('topic', (value) => topic.publish(value)),
  publish('classic', route),
  publish('on-log', async (value) => onLog().send(value)),
  publish('log', append),
  persist('topic', hear),
  persist('log', read),
  persist('group', () => work('group', topic.group('workers', { from: 'earliest' }).consume({ concurrency: 4 }))),
  persist('classic', () => work('classic', peer.queue<string>('jobs').consume({ concurrency: 4 }))),
  persist('on-log', () => work('on-log', onLog().consume({ concurrency: 4 }))),
])
