import * as assert from 'uvu/assert'
import { Neighbourhood } from '../helper/process.ts'
import { suite } from '../helper/suite.ts'
import { until } from '../helper/until.ts'

const test = suite('cli')

test('a peer is shown by its name, here and at its friends', async ({ use, dir }) => {
  const all = new Neighbourhood({ use, dir })
  const office = await all.up('office', ['--name', 'Büro 2'])
  const shop = await all.up('shop', ['--join', office.addresses[0] ?? ''])
  await until(async () => (await shop.client.friends()).length === 1, 20_000, 'the peers are friends')
  // A friend is listed as soon as its link opens. The name arrives afterwards, in the friend's presence card.
  await until(async () => (await shop.client.friends())[0]?.name !== undefined, 20_000, 'the card has arrived')
  assert.is((await shop.client.friends())[0]?.name, 'Büro 2')
  const { stdout } = await shop.run(['friends'])
  assert.match(stdout.toString(), /NAME(.|\n)*Büro 2/)
  assert.match((await office.run(['status'])).stdout.toString(), /name +Büro 2/)
  const refused = await all.run(['up', '--ephemeral', '--name', 'a\u001b[31mb'])
  assert.is(refused.code, 2)
  assert.match(refused.stderr, /name/)
})

test.run()
