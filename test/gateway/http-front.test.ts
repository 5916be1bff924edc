/** Every HTTP port of a peer treats upgrades, long headers and reverse proxies alike. */
import { spawn, spawnSync } from 'node:child_process'
import { once } from 'node:events'
import { writeFileSync } from 'node:fs'
import { Agent, request } from 'node:http'
import { join } from 'node:path'
import * as assert from 'uvu/assert'
import { isForeignPage, isLocal } from '../../node/gateway/http/guard.ts'
import { createPeer, startGateway, startMonitor } from '../../node/index.ts'
import { serve } from '../../node/serve.ts'
import { freePort } from '../../sim/bench/systems/daemon.ts'
import { executablePath, startBrowser, visit } from '../helper/browser.ts'
import { peerOf } from '../helper/mesh.ts'
import { suite } from '../helper/suite.ts'
import { until } from '../helper/until.ts'

const test = suite('HTTP front')
const listen = '127.0.0.1:0'

const answerOf = (place, headers, body) =>
  new Promise((resolve, reject) =>
    request(
      `http://${place}`,
      { method: body ? 'POST' : 'GET', headers, agent: new Agent({ keepAlive: true }) },
      (answer) => resolve(answer.resume()),
    )
      .on('error', reject)
      .end(body),
  )

test('every port ignores an offer of HTTP/2, takes long cookies, and outwaits the idle time of a proxy', async ({
  use,
}) => {
  const peer = await peerOf(use)
  const api = use(await startGateway({ peer }))
  const open = async (protocol) => new URL(use(await serve(peer, { protocol, listen })).endpoint).host
  const login = { authorization: `Bearer ${api.token}` }
  const json = { 'content-type': 'application/json' }
  const offer = { connection: 'Upgrade, HTTP2-Settings', upgrade: 'h2c', 'http2-settings': 'AAEAAEAA' }
  for (const [place, headers, body] of [
    [`${api.address}/v1/topics`, login],
    [`${api.address}/v1/records`, { ...login, ...json }, '{"topic":"a","value":"b"}'],
    [`${use(await startMonitor({ peer, listen })).address}/healthz`],
    [`${await open('pulsar-admin')}/admin/v2/tenants`],
    [`${await open('rabbitmq-api')}/api/vhosts`],
    [`${await open('schema-registry')}/subjects`],
    [`${await open('sqs')}/?Action=ListQueues`],
  ]) {
    assert.is((await answerOf(place, { ...headers, ...offer }, body)).statusCode, 200, place)
    const answer = await answerOf(place, { ...headers, cookie: 'c'.repeat(30_000) }, body)
    assert.is(answer.statusCode, 200, place)
    assert.ok(Number(/\d+/.exec(answer.headers['keep-alive'])) > 60, place)
    assert.is((await answerOf(place, { ...headers, cookie: 'c'.repeat(70_000) }, body)).statusCode, 431, place)
  }
})

test("a page behind a reverse proxy is the peer's own, and its user is not local", () => {
  const proxied = { host: '127.0.0.1:7400', origin: 'https://tools.example' }
  for (const [more, isForeign] of [
    [{}, true],
    [{ 'sec-fetch-site': 'same-site' }, true],
    [{ 'x-forwarded-host': 'tools.example:8443' }, true],
    [{ origin: 'null', 'x-forwarded-host': 'null' }, true],
    [{ 'sec-fetch-site': 'same-origin' }, false],
    [{ 'x-forwarded-host': 'tools.example' }, false],
    [{ 'x-forwarded-host': 'tools.example:443, inner' }, false],
  ]) {
    const headers = { ...proxied, ...more }
    assert.is(isForeignPage(headers), isForeign, JSON.stringify(more))
    assert.not.ok(isLocal({ socket: { remoteAddress: '127.0.0.1' }, headers }))
  }
})

test('a peer that is low on disk stays ready for consumers', async ({ use, dir }) => {
  const peer = use(await createPeer({ discover: false, data: dir(), minFreeBytes: 2 ** 50, logLevel: 'silent' }))
  const { address } = use(await startMonitor({ peer, listen }))
  const statusOf = async (path) => (await answerOf(address + path)).statusCode
  await until(async () => (await statusOf('/readyz')) === 503)
  assert.is(await statusOf('/readyz/consumers'), 200)
  await peer.drain()
  assert.is(await statusOf('/readyz/consumers'), 503)
})

const env = { ...process.env, PATH: `${process.env.PATH}:/usr/sbin` }
const underPath = 'two consoles work behind nginx, each under its own path'
if (spawnSync('nginx', ['-v'], { env }).error) test.skip(underPath, 'needs nginx')
else if (executablePath === undefined) test.skip(underPath, 'chromium is not installed')
else
  test(
    underPath,
    async ({ use, dir }) => {
      const [folder, port, locations] = [dir(), await freePort(), []]
      for (const name of ['one', 'two']) {
        const peer = await peerOf(use, { name: `peer-${name}` })
        await peer.users.add('admin', { password: 'a-long-password', administrator: true })
        const { address } = use(await startGateway({ peer }))
        locations.push(
          `location /${name}/ { proxy_pass http://${address}/; proxy_set_header X-Forwarded-Host $http_host; }`,
        )
      }
      const temporary = ['client_body', 'proxy', 'fastcgi', 'uwsgi', 'scgi'].map(
        (name) => `${name}_temp_path ${folder};`,
      )
      writeFileSync(
        join(folder, 'nginx.conf'),
        `daemon off; master_process off; pid ${folder}/pid; error_log stderr; events {}
        http { access_log off; ${temporary.join(' ')} server { listen 127.0.0.1:${port}; ${locations.join(' ')} } }`,
      )
      const nginx = spawn('nginx', ['-e', 'stderr', '-c', join(folder, 'nginx.conf')], { env, stdio: 'inherit' })
      const ended = once(nginx, 'close')
      use(() => nginx.kill('SIGKILL') && ended)
      await until(() => answerOf(`127.0.0.1:${port}/one/`).catch(() => undefined), 60_000)
      const wrong = []
      const page = await visit(await startBrowser(use), 'about:blank', wrong)
      for (const name of ['one', 'two']) {
        await page.goto(`http://127.0.0.1:${port}/${name}`)
        await page.locator('input').first().fill('admin')
        await page.locator('input[type=password]').fill('a-long-password')
        await page.keyboard.press('Enter')
        await page.getByText(`peer-${name}`).first().waitFor()
      }
      await page.goto(`http://127.0.0.1:${port}/one/`)
      await page.getByText('peer-one').first().waitFor()
      assert.equal(wrong, [])
    },
    { deadlineMs: 120_000 },
  )

test.run()
