import * as assert from 'uvu/assert'
import { Recorder } from '../../sim/report/recorder.ts'
import { recordingHtml } from '../../sim/report/report.ts'
import { World } from '../../sim/world/world.ts'
import { browserSuite, markup } from '../gateway/console.ts'
import { barriers, startBrowser, visit } from '../helper/browser.ts'
import { drawnLines, filledDots, linesOf, type Step } from '../helper/spread.ts'
import type { TestTools } from '../helper/suite.ts'
import { until } from '../helper/until.ts'
import { madeRecording } from './made-recording.ts'

const test = browserSuite('sim')

async function show({ use }: TestTools, html: string) {
  const wrong: string[] = []
  const page = await visit(await startBrowser(use), 'about:blank', wrong, { reducedMotion: 'reduce' })
  await page.setContent(html)
  return { page, wrong }
}

/** Five peers, of which `p0` reaches only `p1` and `p2`. It publishes before and after a forwarder is killed. */
async function traced() {
  const world = new World({ seed: 1 })
  const recorder = new Recorder(world)
  const { tracerOf } = world
  const names = new Map<string, string>()
  const steps: (Step & { id: string })[] = []
  world.tracerOf = (peer) => {
    const recording = tracerOf(peer)
    const arrived = (batch, from, now, way) => {
      const { feed, fields } = batch.head
      steps.push({ id: `${feed}/${fields.firstIndex}`, peer: peer.name, from: names.get(from), way })
      recording.arrived(batch, from, now, way)
    }
    return { ...recording, arrived }
  }
  world.network.setCut((a, b) => ['p0 p3', 'p0 p4'].includes([a, b].sort().join(' ')))
  const { ids, victim } = await world.run(async () => {
    for (let count = 0; count < 5; count++) {
      const peer = world.addPeer({ carry: ['news'], join: world.peers.slice(-2) })
      names.set((await peer.start()).id, peer.name)
    }
    const [author] = world.peers
    const publish = async () => {
      const { feed, index } = await author.within(() => author.peer.topic('news').publish(1))
      await world.sleep(8_000)
      return `${feed}/${index}`
    }
    await world.sleep(5_000)
    const before = await publish()
    const victim = steps.find(({ id, from }) => id === before && from !== 'p0').from
    world.peers.find(({ name }) => name === victim).crash('killed')
    recorder.mark(`${markup} /* page.js */`)
    return { ids: [before, await publish()], victim }
  })
  return { recording: recorder.recording(), ids, victim, linesFor: (id) => linesOf(steps.filter((s) => s.id === id)) }
}

test('the report follows a record around a killed peer, and its tree equals the trace', async (tools) => {
  const { recording, ids, victim, linesFor } = await traced()
  const violations = [{ promise: markup, at: 9_000, text: `</script>${markup}` }]
  const { page, wrong } = await show(tools, recordingHtml(recording, { seed: markup, violations }))
  for (const id of ids) {
    await page.getByLabel('Search records').fill(id)
    await page.locator('#records button').click()
    assert.equal(await drawnLines(page), linesFor(id))
    assert.ok(linesFor(id).some((line) => line.endsWith(' 2')))
  }
  await page.getByRole('button', { name: 'Around a dead peer' }).click()
  assert.is(await page.locator('[data-absent]').getAttribute('data-absent'), victim)
  assert.match(await page.locator('#story').textContent(), new RegExp(`${victim} was killed .* used to feed`))
  await until(async () => (await filledDots(page)) === 3)
  await page.getByLabel('Time since publishing').fill('0')
  await until(async () => (await filledDots(page)) === 0)

  assert.match(await page.locator('#timeline').textContent(), `${markup} /* page.js */`)
  assert.match(await page.locator('#violations').textContent(), `</script>${markup}`)
  assert.equal([await page.locator('img').count(), await barriers(page), wrong], [0, [], []])
})

test('a report of 1,000 peers draws one line for each peer, and names only the chosen path', async (tools) => {
  const { page, wrong } = await show(tools, recordingHtml(madeRecording(1_000), { seed: 1, violations: [] }))
  assert.is((await drawnLines(page)).length, 998)
  assert.is(await page.locator('#mesh .link').count(), 998)
  assert.ok((await page.locator('#tree text').count()) < 40)
  await page.locator('[data-peer=p500]').dispatchEvent('click')
  assert.match(await page.locator('#path').textContent(), /^p0published.*p500forwarded\d+ ms$/)
  assert.equal(wrong, [])
})

test.run()
