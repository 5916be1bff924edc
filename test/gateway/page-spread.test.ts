import * as assert from 'uvu/assert'
import { barriers } from '../helper/browser.ts'
import { addressesOf, carried, peerOn } from '../helper/mesh.ts'
import { drawnLines, filledDots, linesOf, type Step } from '../helper/spread.ts'
import { until } from '../helper/until.ts'
import { browserSuite, button, looks, open } from './console.ts'

const test = browserSuite('gateway/page')

test('the console draws the path that a record took between real peers', async (tools) => {
  const steps: Step[] = []
  const start = async (name: string, join: string[]) => {
    const arrived = ({ head }, from, _now, way) => {
      if (head.fields.topic === 'news') steps.push({ peer: peer.id, from, way })
    }
    const peer = await peerOn(tools.use, { tracer: { arrived } }, { name, join, carry: ['news'] })
    return peer
  }
  const first = await start('<img src=x>', [])
  const join = await addressesOf(first)
  await start('second', join)
  const author = await start('author', join)
  await carried(author, 'news', 3)
  const { feed, index } = await author.topic('news').publish('hello', { confirm: 2 })
  // With the publisher gone, a new peer can get the record only in a second hop.
  await author.close()
  await start('late', join)
  await until(() => steps.length === 3, 20_000, 'the late peer to get the record')
  assert.ok(linesOf(steps).some((line) => line.endsWith(' 2')))

  const { page, wrong, go } = await open(tools, looks[0], [first])
  await go(`records/${feed}/${index}`)
  await until(async () => (await drawnLines(page)).length === 3, 20_000, 'the tree')
  assert.equal(await drawnLines(page), linesOf(steps))
  await page.locator('.spread text').getByText('<img src=x>').waitFor()
  const strokes = await page.locator('.spread path').evaluateAll((all) => all.map((l) => getComputedStyle(l).stroke))
  assert.is(strokes.filter((stroke) => stroke.startsWith('rgb')).length, 3, 'no style of the console hides the lines')
  await until(async () => (await filledDots(page)) === 3)
  await button(page, 'Replay').click()
  await until(async () => (await filledDots(page)) < 3)
  assert.equal([await barriers(page), wrong], [[], []])
})

test.run()
