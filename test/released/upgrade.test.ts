/**
 * A mesh is upgraded one peer at a time: three peers of a release, with publishers, a group, a queue and ordered logs
 * at work, are replaced by new ones. No confirmed record is lost, and no acknowledged record is done twice.
 */
import { type ChildProcess, spawn } from 'node:child_process'
import { closeSync, openSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import * as assert from 'uvu/assert'
import { freePort } from '../../sim/bench/systems/daemon.ts'
import { packaged } from '../helper/package.ts'
import { linesOf } from '../helper/process.ts'
import { isRun, suite, type TestTools } from '../helper/suite.ts'
import { until } from '../helper/until.ts'
import { releasedCheckout, releasesFor } from './checkout.ts'
import type { MemberLine, MemberOptions } from './member.ts'
import { type LogName, logNames } from './member-logs.ts'

const test = suite('released mesh')
const current = packaged('node/index')
/** The least time between two replacements. On a quiet machine, a new member of a group has its share by then. */
const betweenMs = 6_000
/** How much each peer sends between two replacements. */
const stepsBetween = 20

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
async function atWork(members: Member[], logs: readonly LogName[]): Promise<void> {
  const before = members.map(({ lines }) => lines.length)
  const countsOf = (type: MemberLine['type'], of: MemberLine['of']) =>
    members.map(
      ({ lines }, at) => lines.slice(before[at]).filter((line) => line.type === type && line.of === of).length,
    )
  const isAtWork = () =>
    (['topic', 'queue', ...logs] as const).every((of) => Math.min(...countsOf('sent', of)) >= stepsBetween) &&
    (['group', 'queue'] as const).every((of) => Math.max(...countsOf('done', of)) > 0)
  await sleep(betweenMs)
  await until(() => sleep(500).then(isAtWork), 60_000, 'all members are at work')
}

interface Plan {
  released: string
  usesLogs: boolean
  /** The old peers run with `neverAlone`, and the new ones with `production`. */
  toProduction?: boolean
}

async function upgrade({ released, usesLogs, toProduction }: Plan, { dir, use }: TestTools): Promise<void> {
  const folder = dir()
  const addresses = (await Promise.all([0, 1, 2].map(freePort))).map((port) => `/ip4/127.0.0.1/tcp/${port}`)
  const runs = new Map<string, Member[]>()
  const start = (name: string, at: number, entry: string): Member => {
    const before = runs.get(name) ?? []
    const creates = usesLogs && at === 0 ? logNames[before.length] : undefined
    const safety = toProduction ? { mesh: 'upgrade', [entry === current ? 'production' : 'neverAlone']: true } : {}
    const place = { data: join(folder, name), listen: addresses[at] ?? '', join: addresses }
    const member = new Member(
      entry,
      { name, ...place, usesLogs, creates, safety },
      join(folder, `${name}.${before.length}`),
    )
    runs.set(name, [...before, member])
    use(() => member.kill())
    return member
  }
  const names = ['a', 'b', 'c']
  const members = names.map((name, at) => start(name, at, released))
  await Promise.all(members.map((member) => member.ready()))
  for (const [at, name] of names.entries()) {
    await atWork(members, usesLogs ? logNames.slice(0, at + 1) : [])
    await members[at]?.end()
    members[at] = start(name, at, current)
    await members[at]?.ready()
  }
  const logs = usesLogs ? logNames : []
  await atWork(members, logs)
  for (const member of members) member.quiet()

  const all = () => [...runs.values()].flat()
  const left = () => {
    const [readings, jobs] = [valuesOf(all(), 'sent', 'topic'), valuesOf(all(), 'sent', 'queue')]
    return [
      ...[...runs].flatMap(([name, of]) =>
        missing(readings, valuesOf(of, 'heard', 'topic')).map((v) => `${v} to ${name}`),
      ),
      ...missing(readings, valuesOf(all(), 'done', 'group')).map((value) => `${value} to the group`),
      ...missing(jobs, valuesOf(all(), 'done', 'queue')).map((value) => `${value} to the queue`),
      ...logs.flatMap((log) =>
        members.flatMap((member) => missing(valuesOf(all(), 'placed', log), valuesOf([member], 'heard', log))),
      ),
    ]
  }
  await until(() => sleep(500).then(() => left().length === 0), 40_000, 'all to have all').catch(() => undefined)
  assert.equal(left(), [], 'nothing is lost')
  // With `production`, the last peer could finish nothing alone.
  if (toProduction) await Promise.all(members.map((member) => member.end()))
  else for (const member of members) await member.end()
  if (toProduction) assert.is(valuesOf(members, 'strict', 'topic').length, 3, 'production is in force on all peers')
  for (const log of logs) checkLog(all(), log)
  assert.equal([...doneTwice(all(), 'group'), ...doneTwice(all(), 'queue')], [], 'nothing is done twice')
}

/** Every peer has read the same records at the same offsets, and each confirmed record once, at its offset. */
function checkLog(runs: Member[], log: LogName): void {
  const [longest = [], ...others] = runs.map((run) => valuesOf([run], 'heard', log)).sort((a, b) => b.length - a.length)
  for (const read of others) assert.equal(read, longest.slice(0, read.length), `all read ${log} alike`)
  assert.equal(missing(valuesOf(runs, 'placed', log), longest), [], `${log} has all confirmed records`)
  assert.is(new Set(longest.map((line) => line.split(' ')[1])).size, longest.length, `${log} has no record twice`)
}

for (const [part, release] of releasesFor(test)) {
  const name = `three peers of ${release} are replaced one at a time, and nothing is lost or done twice`
  const checkout = releasedCheckout(release)
  if ('missing' in checkout) part.skip(name, checkout.missing)
  else {
    const plan = { released: join(checkout.path, 'node/index.ts'), usesLogs: release !== 'a641435' }
    part(name, (tools) => upgrade(plan, tools), { deadlineMs: 300_000 })
  }
}

if (isRun(test.release)) {
  const name = 'three peers of e58665c8 are replaced one at a time by peers with production'
  const checkout = releasedCheckout('e58665c8')
  if ('missing' in checkout) test.release.skip(name, checkout.missing)
  else {
    const plan = { released: join(checkout.path, 'node/index.ts'), usesLogs: true, toProduction: true }
    test.release(name, (tools) => upgrade(plan, tools), { deadlineMs: 300_000 })
  }
}

test.run()
