/** One declaration checks the values and results of a queue, wherever they are used. */
import * as assert from 'uvu/assert'
import { z } from 'zod'
import { connectPeer, defineQueue, startGateway } from '../../../node/index.ts'
import { peerOf } from '../../helper/mesh.ts'
import { suite } from '../../helper/suite.ts'
import { until } from '../../helper/until.ts'

const test = suite('declared queue')
const years = defineQueue('years', { value: z.object({ at: z.coerce.date() }), result: z.int(), keepResultsMs: 60_000 })
const yearOf = ({ at }) => at.getUTCFullYear()
const kinds = {
  embedded: (use) => peerOf(use),
  async connected(use) {
    const gateway = use(await startGateway({ peer: await peerOf(use) }))
    return use(await connectPeer({ api: gateway.address, token: gateway.token }))
  },
}

for (const [kind, open] of Object.entries(kinds)) {
  test(`${kind}: sends, commits, flows and schedules reach a handler as the validator's output`, async ({ use }) => {
    const peer = await open(use)
    const queue = years.on(peer)
    await queue.send({ at: '2001-06-01' }, { jobId: 'sent' })
    const children = [years.message({ at: '1000-06-01' })]
    await peer.commit({ send: [years.message({ at: '2002-06-01' }, { jobId: 'parent', children })] })
    await peer.schedules.add(years.message({ at: '2003-06-01' }, { jobId: 'due' }), { delayMs: 1 })
    await using _ = queue.work(async (job) => yearOf(job.value) + ((await job.children())[0]?.result ?? 0))
    await until(() => queue.job('due').status())
    assert.equal(await Promise.all(['sent', 'parent', 'due'].map((id) => queue.job(id).result())), [2001, 3002, 2003])
  })

  test(`${kind}: the first call about a job gives its queue the declared settings`, async ({ use }) => {
    const peer = await open(use)
    await peer.commit({ send: [years.message({ at: 0 }, { jobId: 'a' })] })
    assert.ok(await years.on(peer).job('a').cancel())
    assert.match(await years.on(peer).job('a').result().catch(String), 'was cancelled')
    assert.match(await peer.queue('other', { keepResultsMs: 1 }).job('a').result().catch(String), 'does not know')
  })

  test(`${kind}: an invalid value is refused, or fails at once if another sender has stored it`, async ({ use }) => {
    const peer = await open(use)
    const queue = years.on(peer)
    assert.match(await queue.send({ at: 'never' }).catch(String), 'the value for years is not valid (at: ')
    assert.throws(() => years.message({}), /not valid/)
    await peer.queue('years').send('raw', { jobId: 'value' })
    await queue.send({ at: '2001-06-01' }, { jobId: 'result' })
    await using _ = queue.work(() => 'text')
    for (const id of ['value', 'result']) {
      assert.match(await queue.job(id).result().catch(String), `the ${id} for years is not valid`)
      assert.is((await queue.job(id).status()).attempts, 1)
    }
  })

  test(`${kind}: a request is typed, and its error keeps the responder's code`, async ({ use }) => {
    const peer = await open(use)
    const tooLate = Object.assign(new Error('too late'), { code: 'FUTURE' })
    await using responder = years.respond(peer, (value) =>
      yearOf(value) > 3000 ? Promise.reject(tooLate) : yearOf(value),
    )
    await responder.ready
    assert.is(await years.request(peer, { at: '2001-06-01' }), 2001)
    const { code, data } = await years.request(peer, { at: '4001-06-01' }).catch((error) => error)
    assert.equal([code, data.code], ['RequestFailed', 'FUTURE'])
  })
}

test('a validator must be a synchronous Standard Schema', () => {
  assert.throws(() => defineQueue('q', { value: (value) => value }), /Standard Schema/)
  assert.throws(() => defineQueue('q', { value: z.string().refine(async () => true) }).message('a'), /synchronous/)
})

test('a value is checked as it will arrive', () => {
  assert.throws(() => defineQueue('q', { value: z.date() }).message(new Date()), /received string/)
})

test.run()
