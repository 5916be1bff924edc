import * as assert from 'uvu/assert'
import { limits } from '../../node/base/limits.ts'
import { apiBrokerOf } from '../../node/gateway/http/broker.ts'
import { History } from '../../node/gateway/http/history.ts'
import { Samples } from '../../node/gateway/http/samples.ts'
import { peerOf } from '../helper/mesh.ts'
import { suite } from '../helper/suite.ts'
import { until } from '../helper/until.ts'

const test = suite('gateway/samples')

const every = limits.historyEveryMs
const inHour = limits.historyMs / every

test('the last hour is kept, with gaps where no sample was taken', () => {
  const samples = new Samples()
  const at = (number: number) => 1_000_000 * every + number * every
  for (const number of [0, 1, 2, 5]) samples.add('queue/jobs', 'ready', number * 10, at(number))
  const values = samples.of('queue/jobs', at(6)).ready ?? []
  assert.is(values.length, inHour)
  assert.equal(values.slice(-8), [null, 0, 10, 20, null, null, 50, null])

  for (let number = 6; number < 6 + inHour; number++) samples.add('queue/jobs', 'ready', number, at(number))
  const later = samples.of('queue/jobs', at(5 + inHour)).ready ?? []
  assert.equal([later[0], later.at(-1)], [6, 5 + inHour])

  // Nothing of the hour before shows through after a long gap.
  samples.add('queue/jobs', 'ready', 1, at(3 * inHour))
  const kept = samples.of('queue/jobs', at(3 * inHour)).ready?.filter((value) => value !== null)
  assert.equal(kept, [1])
  assert.equal(samples.of('queue/other', at(0)), {})
})

test('there is room for a number of values, which those of an hour ago make', () => {
  const samples = new Samples()
  for (let i = 0; i < limits.historySeriesMax; i++) samples.add(`topic/${i}`, 'published', 1, 0)
  samples.add('topic/late', 'published', 1, 0)
  assert.equal(samples.of('topic/late', 0), {})
  samples.forgetOld(limits.historyMs)
  samples.add('topic/late', 'published', 1, limits.historyMs)
  assert.is(samples.of('topic/late', limits.historyMs).published?.at(-1), 1)
  assert.equal(samples.of('topic/0', limits.historyMs), {})
})

test('the charts of incoming messages cover queues on logs', async ({ use }) => {
  const { historyEveryMs } = limits
  limits.historyEveryMs = 100
  use(() => Object.assign(limits, { historyEveryMs }))
  const peer = await peerOf(use)
  const history = use(new History(apiBrokerOf(peer)))
  const hasRate = (subject, name) => history.of(subject).values[name]?.some((rate) => rate > 0)
  await until(async () => {
    await peer.queue('jobs').send(1)
    return hasRate('total', 'sent') && hasRate('topic/jobs', 'published')
  }, 30_000)
  assert.not(hasRate('total', 'published'))
})

test.run()
