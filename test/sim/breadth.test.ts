import { execFile } from 'node:child_process'
import { mkdirSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { promisify } from 'node:util'
import * as assert from 'uvu/assert'
import type { Lane } from '../../sim/bench/breadth/client.ts'
import { everyFeature, type Trial, trialsOf } from '../../sim/bench/breadth/plan.ts'
import { type Report, type Row, withRatios, worstFirst } from '../../sim/bench/breadth/report.ts'
import { reportText } from '../../sim/bench/breadth/text.ts'
import { runTrial } from '../../sim/bench/breadth/trial.ts'
import { WorkerProcess } from '../../sim/bench/breadth/worker-process.ts'
import { suite } from '../helper/suite.ts'

const test = suite('breadth')
const bench = join(import.meta.dirname, '../../sim/bench/main.ts')
const queueTrials = (seed: number, filter: RegExp): Trial[] => trialsOf('any', { queue: everyFeature }, seed, filter)

async function run(...args: string[]): Promise<{ code?: number; rows: Row[] }> {
  const all = [bench, 'breadth', '--source', '--no-rivals', '--json', '--cell-ms', '5', ...args]
  const { code, stdout } = await promisify(execFile)(process.execPath, all).catch((error) => error)
  return { code, rows: JSON.parse(stdout).rows }
}

/** A checkout with this library, and a command that exits at once. */
function checkoutIn(folder: string, library: string): { library: string; command: string } {
  const files = { library: join(folder, 'node/index.ts'), command: join(folder, 'cli/main.ts') }
  for (const name of ['node', 'cli']) mkdirSync(join(folder, name))
  writeFileSync(files.library, library)
  writeFileSync(files.command, '')
  return files
}

test('a seed gives the same sizes each time, and another seed gives others', () => {
  const sizesOf = (seed: number) => queueTrials(seed, /receive seed/).map(({ shape }) => shape.sizes)
  assert.equal(sizesOf(1), sizesOf(1))
  assert.not.equal(sizesOf(1), sizesOf(2))
})

test('a trial fails if a message is changed, or replaced by a duplicate', async () => {
  const pass = (deliver: (sent: string[]) => string[]) => {
    const sent: string[] = []
    const queue: Lane = {
      declare: async () => undefined,
      sender: () => async (body) => sent.push(body),
      async consume(_, inbox) {
        for (const body of deliver(sent)) inbox.take(body)
        return () => undefined
      },
    }
    return runTrial({ queue }, queueTrials(1, /receive 100 B x 1$/)[0], { cellMs: 1, onStep() {} }).catch(String)
  }
  assert.equal(Object.keys(await pass((sent) => sent.toReversed())), ['send-one', 'send-many', 'receive'])
  assert.match(await pass((sent) => sent.with(1, sent[0])), 'arrived intact')
  assert.match(await pass((sent) => sent.with(1, `${sent[1].slice(0, -1)}!`)), 'arrived intact')
})

test('a row is compared with its rival, or else with our fastest interface', () => {
  const rowOf = (via: string, ours: Row['ours'], rival?: Row['rival']): Row => ({
    name: `${via} task`,
    via,
    ours,
    rival,
  })
  const rows = withRatios([
    rowOf('embedded', { perSecond: 100 }),
    rowOf('mqtt', { perSecond: 20 }, { name: 'mosquitto', perSecond: 10 }),
    rowOf('sqs', { perSecond: 50 }, { name: 'elasticmq', error: 'hung' }),
    rowOf('cli', { error: 'hung' }),
  ])
  assert.equal(
    worstFirst(rows).map(({ via, ratio }) => `${via} ${ratio.value} ${ratio.to}`),
    ['sqs 0.5 embedded', 'embedded 1 embedded', 'mqtt 2 mosquitto'],
  )
  const report: Report = { seed: 1, cellMs: 1, command: '', rows, skipped: [] }
  const text = reportText(report, report)
  for (const line of ['cli task, grapevine: hung', 'sqs task, elasticmq: hung', /sqs task +0.50 .* now +0.50/])
    assert.match(text, line)
})

test('a client that never answers is reported as hung', async ({ dir }) => {
  const folder = dir()
  const files = checkoutIn(folder, 'export const createPeer = () => new Promise(() => {})')
  const target = { system: 'grapevine', port: 0, folder, files }
  const worker = new WorkerProcess()
  const outcome = await worker.run({ via: 'embedded', target, trial: queueTrials(1, /declare/)[0], cellMs: 1 }, 500)
  worker[Symbol.dispose]()
  assert.equal(outcome, { error: 'hung at connect' })
})

test(
  'the benchmark measures the rows that match the filter',
  async () => {
    const { code, rows } = await run('--filter', '^(embedded|mqtt) subject (receive seed|request 100|declare)')
    assert.equal(
      rows.map(({ ours, ratio }) => ours.error ?? ratio.value > 0),
      Array(6).fill(true),
    )
    assert.is(code, undefined)
  },
  { deadlineMs: 120_000 },
)

test(
  'a broken checkout fails its cells, and the run goes on',
  async ({ dir }) => {
    const folder = dir()
    checkoutIn(folder, "export const createPeer = () => { throw new Error('broken') }")
    const { code, rows } = await run('--checkout', folder, '--filter', '^(embedded|sqs) queue declare')
    assert.is(code, 1)
    assert.match(rows[0].ours.error, 'failed at connect: Error: broken')
    assert.match(rows[1].ours.error, 'the server failed')
  },
  { deadlineMs: 120_000 },
)

test.run()
