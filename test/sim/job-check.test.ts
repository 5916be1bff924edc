/** The judge of jobs, on histories made by hand. */
import * as assert from 'uvu/assert'
import { Jobs } from '../../sim/check/jobs.ts'
import { suite } from '../helper/suite.ts'
import { Made } from './made.ts'

const test = suite('sim')

class Story extends Made {
  jobs = this.history.work.jobs
  judge = new Jobs(this.evidence)

  constructor() {
    super()
    const { plan } = this.evidence
    this.evidence.plan = { ...plan, workload: { ...plan.workload, kinds: ['jobs'] } }
  }

  get wrongs() {
    const texts = this.judge.verdict().map(({ text }) => text)
    return texts.join('\n')
  }

  send(of = {}) {
    const id = this.jobs.sent.length
    const sent = { id, root: id, queue: 'plain', at: this.now, confirmedAt: this.now, onChildFailure: 'fail' }
    const job = { ...sent, isDoomed: false, children: [], runs: [], readings: [], ...of }
    this.jobs.sent.push(job)
    return job
  }

  run(job, of = {}) {
    const outcome = `run ${job.runs.length} of job ${job.id}`
    job.runs.push({ peer: 'a', askedAt: this.now, at: this.now, endedAt: this.now + 100, outcome, ...of })
    return { state: 'completed', result: outcome, errors: [] }
  }

  read(job, status) {
    this.now += 1_000
    job.readings.push({ askedAt: this.now, at: this.now, status })
  }

  tick(occurrence, record) {
    this.jobs.ticks.push({ name: 'cron', schedule: 's', occurrence, record, at: this.now })
  }
}

test('a job is pending until its ending is read after the faults', () => {
  const story = new Story()
  const job = story.send()
  const ending = story.run(job)
  assert.match(story.judge.pending().join(), 'job 0 of plain has no final ending')
  story.read(job, ending)
  assert.equal([story.wrongs, story.judge.pending()], ['', []])
})

for (const [sentence, laterOf] of Object.entries({
  'but unknown': () => undefined,
  'but waiting': () => ({ state: 'waiting' }),
  'but completed (run 1': (second) => second,
}))
  test(`a result must stay: "${sentence}"`, () => {
    const story = new Story()
    const job = story.send()
    const [first, second] = [story.run(job), story.run(job)]
    story.read(job, first)
    story.read(job, laterOf(second))
    assert.match(story.wrongs, sentence)
  })

test('an ending needs a cause', () => {
  const story = new Story()
  story.read(story.send(), { state: 'cancelled' })
  assert.match(story.wrongs, 'nothing has caused')
})

for (const [sentence, of] of Object.entries({
  'before the end of its child': { at: 50 },
  'without the ending of its child': { children: [] },
  'and read completed (other)': { children: [{ index: 0, state: 'completed', result: 'other' }] },
}))
  test(`a parent must not run "${sentence}"`, () => {
    const story = new Story()
    const child = story.send()
    const parent = story.send({ children: [child] })
    const ending = story.run(child)
    story.read(child, ending)
    story.run(parent, { children: [{ index: 0, ...ending }] })
    assert.is(story.wrongs, '')
    story.run(parent, of)
    assert.match(story.wrongs, sentence)
  })

test('a handler counts as in flight unless a fault may have ended its lease', () => {
  const story = new Story()
  const start = (of) => story.run(story.send({ queue: 'narrow', tenant: 'large' }), of)
  start({ endedAt: 20_000 })
  story.now = 10_000
  start({})
  start({})
  assert.match(story.wrongs, 'narrow for large exceeded maxInFlightPerTenant')
  story.history.faults.push({ event: { kind: 'pause', peer: 'a' }, at: 1_000, endedAt: 9_000 })
  assert.is(story.wrongs, '')
})

test('deliveries exceed a rate unless the network may have bunched them', () => {
  const story = new Story()
  story.now = 10_000
  const start = (of) => story.run(story.send({ queue: 'rated' }), of)
  for (let count = 0; count < 14; count++) start({})
  start({ askedAt: 0 })
  assert.is(story.wrongs, '')
  start({})
  assert.match(story.wrongs, 'rated exceeded maxRate')
})

test('an occurrence may be delivered again, but is neither sent again nor left out', () => {
  const story = new Story()
  story.tick(1, 'x')
  story.tick(1, 'x')
  assert.equal([story.wrongs, story.judge.pending()], ['', ['occurrence 0 of cron (s) is missing']])
  story.tick(1, 'y')
  assert.is(story.wrongs, 'occurrence 1 of cron was sent twice')
})

test.run()
