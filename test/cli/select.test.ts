/** Selectors, commits and schedules from the command line and through the local API, against a peer that runs. */
import * as assert from 'uvu/assert'
import { linesOf, Neighbourhood, ok } from '../helper/process.ts'
import { suite } from '../helper/suite.ts'

const test = suite('cli')

test(
  'commands select messages, commit results and schedule messages',
  async (tools) => {
    const peer = await new Neighbourhood(tools).up('only', ['--no-discovery'])
    const lines = async (words: string, ...more: string[]) =>
      linesOf((await ok(peer.run([...words.split(' '), ...more]))).stdout)
    const orders = peer.client.queue('orders', { codec: 'text' })
    for (const amount of ['20', '500', '700']) await orders.send(`order-${amount}`, { headers: { amount } })

    const large = ['--where', 'amount > 100']
    assert.equal(await lines('queue browse orders', ...large), ['order-500', 'order-700'])
    assert.equal(await lines('sub orders --from earliest --count 1', ...large), ['order-500'])
    assert.equal(await lines('consume orders --group large --from earliest --count 1', ...large), ['order-500'])
    assert.equal(await lines('queue consume orders --count 1', ...large), ['order-500'])
    const wrong = await peer.run(['queue', 'consume', 'orders', '--where', 'amount >'])
    assert.is(wrong.code, 2)

    const { receipt } = JSON.parse((await lines('queue receive orders --json --wait 30s', ...large))[0] ?? '')
    const commit = `queue commit --ack orders=${receipt} --send invoices=700 --send shipments=a=b`
    await lines(commit)
    assert.is((await peer.run(commit.split(' '))).code, 1)
    const valuesIn = async (name: string) =>
      (await peer.client.queue(name, { codec: 'text' }).browse()).map(({ value }) => value)
    assert.equal(await Promise.all(['orders', 'invoices', 'shipments'].map(valuesIn)), [['order-20'], ['700'], ['a=b']])

    await lines('queue commit --namespace shop --send invoices=9')
    assert.equal(await Promise.all(['invoices', 'vhost-shop.invoices'].map(valuesIn)), [['700'], ['9']])

    const [id = ''] = await lines('schedule add tick --queue ticks --every 1h')
    assert.equal(await lines('queue consume ticks --count 1'), ['tick'])
    assert.match((await lines('schedule list'))[1] ?? '', new RegExp(`^${id} +queue ticks `))
    await lines('schedule cancel', id)
    assert.equal(await peer.client.schedules.list(), [])
  },
  { deadlineMs: 180_000 },
)

test.run()
