/** `@stomp/stompjs` in Chromium, on a page that is served from loopback. */
import { once } from 'node:events'
import { createServer } from 'node:http'
import { createRequire } from 'node:module'
import type { AddressInfo } from 'node:net'
import * as assert from 'uvu/assert'
import { serverOf } from '../../gateway/stomp/client.ts'
import { executablePath, startBrowser, visit } from '../../helper/browser.ts'
import { acquainted, meshOf } from '../../helper/mesh.ts'
import { suite, type TestTools } from '../../helper/suite.ts'

const test = suite('client')
const name = 'stompjs in a browser sends, selects and subscribes through three peers, but not from a foreign page'
const bundle = createRequire(import.meta.url).resolve('@stomp/stompjs')

/** Runs in the page. */
async function exchange(addresses: string[]) {
  const connect = (address: string) =>
    new Promise((resolve, reject) => {
      const client = new StompJs.Client({ brokerURL: `ws://${address}`, reconnectDelay: 0 })
      client.onConnect = () => resolve(client)
      client.onWebSocketClose = () => reject(new Error('the WebSocket was closed'))
      client.activate()
    })
  const [sender, worker, reader] = await Promise.all(addresses.map(connect))
  const result = Promise.withResolvers()
  await new Promise((resolve) => {
    reader.watchForReceipt('subscribed', resolve)
    reader.subscribe('/topic/results', result.resolve, { receipt: 'subscribed' })
  })
  const onJob = (job) => {
    const transaction = worker.begin()
    const headers = { transaction: transaction.id, note: `${job.body}: ${job.headers.note}` }
    worker.publish({ destination: '/topic/results', headers, binaryBody: new Uint8Array(200_000).fill(255) })
    job.ack({ transaction: transaction.id })
    transaction.commit()
  }
  worker.subscribe('/queue/jobs', onJob, { ack: 'client-individual', selector: 'amount > 100' })
  for (const amount of ['5', '500'])
    sender.publish({ destination: '/queue/jobs', headers: { amount, note: 'a:b\nc' }, body: `ünï ${amount}` })
  const { headers, binaryBody } = await result.promise
  const version = reader.connectedVersion
  await Promise.all([sender, worker, reader].map((client) => client.deactivate()))
  return [version, headers.note, binaryBody.filter((byte) => byte === 255).length]
}

async function useBrowser({ use }: TestTools): Promise<void> {
  const peers = await meshOf(use, 3)
  await acquainted(peers)
  const addresses = await Promise.all(peers.map(async (peer) => (await serverOf(use, { peer })).address))
  const site = createServer((_, response) => response.setHeader('content-type', 'text/html').end('<title>Shop</title>'))
  await once(use(site.listen(0, '127.0.0.1')), 'listening')
  const browser = await startBrowser(use)
  const exchangeOn = async (host: string) => {
    const page = await visit(browser, `http://${host}:${(site.address() as AddressInfo).port}`, [])
    await page.addScriptTag({ path: bundle })
    return page.evaluate(exchange, addresses)
  }
  assert.equal(await exchangeOn('127.0.0.1'), ['1.2', 'ünï 500: a:b\nc', 200_000])
  // Chromium itself resolves every name below `localhost` to loopback, so this page has a foreign origin.
  assert.match(await exchangeOn('shop.localhost').catch(String), 'the WebSocket was closed')
}

if (executablePath === undefined) test.skip(name, 'chromium is not installed')
else test(name, useBrowser, { deadlineMs: 120_000 })

test.run()
