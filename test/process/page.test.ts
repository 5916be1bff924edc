/** The page as somebody sees it who looks at a real mesh with a browser. */
import { gzipSync } from 'node:zlib'
import type { Page } from 'playwright-core'
import * as assert from 'uvu/assert'
import { pageFiles } from '../../node/gateway/http/assets.ts'
import { executablePath, startBrowser, visit } from '../helper/browser.ts'
import { Neighbourhood, ok, type PeerProcess } from '../helper/process.ts'
import { suite } from '../helper/suite.ts'
import { until } from '../helper/until.ts'

const test = suite('process')

const slow = { deadlineMs: 240_000 }

test(
  'the page is small',
  async () => {
    let bytes = 0
    for (const file of (await pageFiles()).values()) bytes += gzipSync(file).length
    assert.ok(bytes < 100 * 1024, `${bytes} bytes compressed`)
  },
  slow,
)

function linkOf(peer: PeerProcess): string {
  const [ready] = peer.events as unknown as [{ page: string }]
  return ready.page
}

async function told(page: Page, name: string): Promise<number> {
  return Number(await page.getByTestId(name).textContent())
}

const shown = 'the page shows a mesh of eight processes as it is, and what is done on it is done'
if (executablePath === undefined) test.skip(shown, 'chromium is not installed')
else
  test(
    shown,
    async ({ use, ...tools }) => {
      const here = new Neighbourhood({ use, ...tools })
      const names = Array.from({ length: 8 }, (_, i) => `peer-${i}`)
      const peers = await Promise.all(names.map((name) => here.up(name)))
      const [first, last] = [peers[0], peers[7]] as [PeerProcess, PeerProcess]
      await until(
        async () => (await Promise.all(peers.map((peer) => peer.client.friends()))).every((all) => all.length === 7),
        60_000,
      )
      const browser = await startBrowser(use)
      const wrong: string[] = []
      const page = await visit(browser, linkOf(first), wrong)
      await page.getByRole('link', { name: 'peers', exact: true }).click()
      await until(
        async () => (await told(page, 'peers')) === 8 && (await told(page, 'friendships')) === 28,
        3_000,
        'all is shown',
      )

      await last.kill()
      await until(async () => (await told(page, 'peers')) === 7, 10_000, 'who was killed has gone')
      await here.up('peer-7')
      await until(async () => (await told(page, 'peers')) === 8, 20_000, 'who came back is there')

      await page.getByRole('link', { name: 'topics', exact: true }).click()
      await page.getByText('There are no topics yet.').waitFor()
      await page.getByRole('button', { name: 'New topic…' }).click()
      await page.getByLabel('Name').fill('orders')
      await page.getByRole('button', { name: 'Create' }).click()
      await page.getByText('Publish a record').click()
      const reading = first.start(['sub', 'orders', '--from', 'earliest', '--count', '1'])
      await page.getByLabel('Value', { exact: true }).fill('{"from":"the page"}')
      await page.getByRole('button', { name: 'Publish', exact: true }).click()
      await page.getByRole('heading', { name: 'orders', exact: true }).waitFor()
      const { stdout } = await ok(reading.ended)
      assert.is(stdout.toString(), '{"from":"the page"}\n')
      await page.getByRole('cell', { name: '{"from":"the page"}' }).waitFor()
      assert.equal(wrong, [])

      // The link was used: it lets in nobody else.
      const stranger = await visit(browser, linkOf(first), [])
      await stranger.getByText('the link was used already').waitFor()
      await stranger.goto((await ok(first.run(['open', '--print']))).stdout.toString().trim())
      await stranger.getByRole('heading', { level: 1, name: 'Overview' }).waitFor()
    },
    slow,
  )

test.run()
