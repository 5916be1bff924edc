/** The console works behind the manual's nginx, over TLS, and with a provider's token. */
import { spawn, spawnSync } from 'node:child_process'
import { once } from 'node:events'
import { readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import * as assert from 'uvu/assert'
import { startGateway } from '../../node/index.ts'
import { freePort } from '../../sim/bench/systems/daemon.ts'
import { startBrowser, visit } from '../helper/browser.ts'
import { peerOf } from '../helper/mesh.ts'
import { until } from '../helper/until.ts'
import { certificates } from './certificates.ts'
import { ask, browserSuite, said, signIn, wide } from './console.ts'
import { providerOf } from './token/provider.ts'

const test = browserSuite('gateway/page')
const env = { ...process.env, PATH: `${process.env.PATH}:/usr/sbin` }
const name = "a user with a provider's token works through nginx, over TLS and under a path"

async function nginxBefore({ use, dir }, address) {
  const [folder, port] = [dir(), await freePort()]
  const manual = readFileSync(join(import.meta.dirname, '../../docs/operate/deployment.md'), 'utf8')
  const location = /```nginx\n(.*?)```/s.exec(manual)[1].replace('127.0.0.1:7400', address)
  const temporary = ['client_body', 'proxy', 'fastcgi', 'uwsgi', 'scgi'].map((kind) => `${kind}_temp_path ${folder};`)
  const tls = `ssl_certificate ${certificates.old.cert}; ssl_certificate_key ${certificates.old.key};`
  writeFileSync(
    join(folder, 'nginx.conf'),
    `daemon off; master_process off; pid ${folder}/pid; error_log stderr; events {}
    http { access_log off; ${temporary.join(' ')} server { listen 127.0.0.1:${port} ssl; ${tls} ${location} } }`,
  )
  const nginx = spawn('nginx', ['-e', 'stderr', '-c', join(folder, 'nginx.conf')], { env, stdio: 'inherit' })
  const ended = once(nginx, 'close')
  use(() => nginx.kill('SIGKILL') && ended)
  // A plain request gets status 400 once nginx listens.
  await until(() => fetch(`http://127.0.0.1:${port}`).then(Boolean, () => false), 20_000, 'nginx')
  return `https://localhost:${port}/grapevine/`
}

if (spawnSync('nginx', ['-v'], { env }).status !== 0) test.skip(name, 'needs nginx')
else
  test(name, async (tools) => {
    const { use } = tools
    const [peer, provider] = await Promise.all([peerOf(use), providerOf(use)])
    await peer.namespace('shop').queue('orders').send(1)
    const { address } = use(await startGateway({ peer, oidc: provider.oidc }))
    const wrong = []
    const link = `${await nginxBefore(tools, address)}#/queues`
    const page = await visit(await startBrowser(use), link, wrong, { viewport: wide, ignoreHTTPSErrors: true })
    await signIn(page, 'app', await provider.token())
    await page.getByRole('link', { name: 'orders' }).click()
    await ask(page, 'Purge…', 'Remove 1 message')
    await said(page, '1 message removed from orders (shop).')
    assert.equal([(await peer.namespace('shop').queue('orders').stats()).records, wrong], [0, []])
  })

test.run()
