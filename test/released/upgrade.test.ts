/**
 * Three peers of the last release, with publishers, a subscription, a group, two queues and a log at work, are upgraded.
 * No confirmed record is lost, whether all peers are stopped first or not.
 */
import { type ChildProcess, spawn } from 'node:child_process'
import { closeSync, openSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import * as assert from 'uvu/assert'
import { freePort } from '../../sim/bench/systems/daemon.ts'
import { packaged } from '../helper/package.ts'
import { linesOf } from '../helper/process.ts'
import { suite, type TestTools } from '../helper/suite.ts'
import { until } from '../helper/until.ts'
import { lastRelease, releasedCheckout } from './checkout.ts'
import type { MemberLine, MemberOptions } from './member.ts'

const test = suite('upgrade')
const current = packaged('node/index')
/** The least time between two steps. On a quiet machine, a new member of a group has its share by then. */
const betweenMs = 6_000
/** How much each peer sends between two steps. */
const stepsBetween = 20

const queues = ['classic', 'on-log'] as const

class Member {
  readonly #child: ChildProcess
  readonly #file: string
  readonly #lines: MemberLine[] = []
  readonly #exited: Promise<number | null>

  constructor(entry: string, options: MemberOptions, file: string) {
    this.#file = file
    const out = openSync(file, 'w')
    const args = [join(import.meta.dirname, 'member.ts'), entry, JSON.stringify(options)]
    this.#child = spawn(process.execPath, args, { stdio: ['pipe', out, 'inherit'] })
    closeSync(out)
    this.#exited = new Promise((resolve) => this.#child.once('exit', resolve))
  }

  get lines(): MemberLine[] {
    for (const line of linesOf(readFileSync(this.#file)).slice(this.#lines.length)) this.#lines.push(JSON.parse(line))
    return this.#lines
  }

  async ready(): Promise<void> {
    await until(() => this.lines.length > 0, 30_000, 'a member to be ready')
  }

  quiet(): void {
    this.#child.kill('SIGUSR2')
  }

  kill(): void {
    this.#child.kill('SIGKILL')
  }

  async end(): Promise<void> {
    this.#child.kill('SIGTERM')
    assert.is(await this.#exited, 0, 'a member ended in order')
  }
}

const valuesOf = (members: Member[], type: MemberLine['type'], of: MemberLine['of']): string[] =>
  members.flatMap(({ lines }) => lines.filter((line) => line.type === type && line.of === of)).map(({ value }) => value)

const missing = (wanted: string[], had: string[]): string[] => {
  const all = new Set(had)
  return wanted.filter((value) => !all.has(value))
}

/** What was in hand as a member ended was never acknowledged there, so it does not count. */
function doneTwice(members: Member[], of: MemberLine['of']): string[] {
  const done = valuesOf(members, 'done', of)
  return done.filter((value, at) => done.indexOf(value) !== at)
}

/** Resolves when each member has sent to everything from now on, and the group and the queue have been worked for. */
async function atWork(members: Member[]): Promise<void> {
  const before = members.map(({ lines }) => lines.length)
  const countsOf = (type: MemberLine['type'], of: MemberLine['of']) =>
    members.map(
      ({ lines }, at) => lines.slice(before[at]).filter((line) => line.type === type && line.of === of).length,
    )
  const isAtWork = () =>
    (['topic', ...queues, 'log'] as const).every((of) => Math.min(...countsOf('sent', of)) >= stepsBetween) &&
    (['group', ...queues] as const).every((of) => Math.max(...countsOf('done', of)) > 0)
  await sleep(betweenMs)
  await until(() => sleep(500).then(isAtWork), 60_000, 'all members are at work')
}

type Way = (members: Member[], replace: (at: number) => Promise<void>) => Promise<void>

const stoppingAll: Way = async (members, replace) => {
  for (const member of members) await member.end()
  await Promise.all(members.map((_, at) => replace(at)))
}

const oneAtATime: Way = async (members, replace) => {
  for (const at of members.keys()) {
    await members[at].end()
    await replace(at)
    // The old peers go on, so the first new peer is alone, and must confirm nothing.
    if (at === 0) await atWork(members.slice(1))
    else await sleep(betweenMs)
    if (at === 0)
      assert.equal(
        members[0].lines.filter(({ type }) => type === 'sent'),
        [],
        'the first new peer has an outage',
      )
  }
}

/** Returns every run of every peer. */
async function upgrade(released: string, way: Way, { dir, use }: TestTools): Promise<Member[]> {
  const folder = dir()
  const addresses = (await Promise.all([0, 1, 2].map(freePort))).map((port) => `/ip4/127.0.0.1/tcp/${port}`)
  const runs: Member[][] = [[], [], []]
  const members: Member[] = []
  const start = (at: number, entry: string): Promise<void> => {
    const name = 'abc'[at]
    const options = {
      name,
      data: join(folder, name),
      listen: addresses[at],
      join: addresses,
      isReleased: entry === released,
    }
    const member = new Member(entry, options, join(folder, `${name}.${runs[at].length}`))
    use(() => member.kill())
    runs[at].push(member)
    members[at] = member
    return member.ready()
  }
  await Promise.all(runs.map((_, at) => start(at, released)))
  await atWork(members)
  await way(members, (at) => start(at, current))
  await atWork(members)
  for (const member of members) member.quiet()

  const all = runs.flat()
  const left = () => {
    const readings = valuesOf(all, 'sent', 'topic')
    return [
      ...runs.flatMap((of, at) =>
        missing(readings, valuesOf(of, 'heard', 'topic')).map((value) => `${value} to ${at}`),
      ),
      ...missing(readings, valuesOf(all, 'did', 'group')).map((value) => `${value} to the group`),
      ...queues.flatMap((queue) =>
        missing(valuesOf(all, 'sent', queue), valuesOf(all, 'did', queue)).map((value) => `${value} to ${queue}`),
      ),
      ...members.flatMap((member) => missing(valuesOf(all, 'placed', 'log'), valuesOf([member], 'heard', 'log'))),
    ]
  }
  await until(() => sleep(500).then(() => left().length === 0), 60_000, 'all to have all').catch(() => undefined)
  assert.equal(left(), [], 'nothing is lost')
  await Promise.all(members.map((member) => member.end()))
  checkLog(all, 'log')
  return all
}

/** Every peer has read the same records at the same offsets, and each confirmed record once, at its offset. */
function checkLog(runs: Member[], log: MemberLine['of']): void {
  const [longest = [], ...others] = runs.map((run) => valuesOf([run], 'heard', log)).sort((a, b) => b.length - a.length)
  for (const read of others) assert.equal(read, longest.slice(0, read.length), `all read ${log} alike`)
  assert.equal(missing(valuesOf(runs, 'placed', log), longest), [], `${log} has all confirmed records`)
  assert.is(new Set(longest.map((line) => line.split(' ')[1])).size, longest.length, `${log} has no record twice`)
}

const checkout = releasedCheckout(lastRelease)
if ('missing' in checkout) test.skip(`a cluster of ${lastRelease} is upgraded`, checkout.missing)
else {
  const released = join(checkout.path, 'node/index.ts')
  const patient = { deadlineMs: 300_000 }
  test(
    'a cluster whose peers are all stopped for an upgrade loses nothing, and does nothing twice',
    async (tools) => {
      const runs = await upgrade(released, stoppingAll, tools)
      assert.equal(
        (['group', ...queues] as const).flatMap((of) => doneTwice(runs, of)),
        [],
      )
    },
    patient,
  )
  test(
    'a cluster that is upgraded server by server has an outage, and loses nothing',
    async (tools) => {
      const runs = await upgrade(released, oneAtATime, tools)
      assert.equal(doneTwice(runs, 'on-log'), [])
    },
    patient,
  )
}

test.run()
