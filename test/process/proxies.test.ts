/** Peers that reach the cluster through a reverse proxy or a forwarded port, and a peer whose address changes. */
import { execFileSync, spawnSync } from 'node:child_process'
import { once } from 'node:events'
import { existsSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import * as assert from 'uvu/assert'
import { Internet, whyNoRouters, withNft } from '../../sim/real/hosts/internet.ts'
import { suite, type TestTools } from '../helper/suite.ts'
import { until } from '../helper/until.ts'
import { friendOf, patienceMs, startOn } from './sites.ts'

const test = suite('proxies')
const noNginx = spawnSync('sh', ['-c', withNft('nginx -v && openssl version')]).status === 0 ? undefined : 'needs nginx'
const testOnHosts = (name: string, reason: string | undefined, act: (tools: TestTools) => Promise<void>) =>
  reason ? test.skip(name, reason) : test(name, act, { deadlineMs: 180_000 })

function nginxFiles(folder: string) {
  const [key, certificate, config] = ['key.pem', 'certificate.pem', 'nginx.conf'].map((name) => join(folder, name))
  const subject = ['-subj', '/CN=proxy', '-addext', 'subjectAltName=IP:203.0.113.1']
  const request = ['req', '-x509', '-newkey', 'rsa:2048', '-nodes', '-keyout', key, '-out', certificate]
  execFileSync('openssl', [...request, ...subject], { stdio: 'ignore' })
  const temporary = ['client_body', 'proxy', 'fastcgi', 'uwsgi', 'scgi'].map((name) => `${name}_temp_path ${folder};`)
  writeFileSync(
    config,
    `daemon off; master_process off; pid ${folder}/pid; error_log stderr; events {}
    http { access_log off; ${temporary.join(' ')}
      server { listen 443 ssl; ssl_certificate ${certificate}; ssl_certificate_key ${key};
        location /plain { proxy_pass http://127.0.0.1:4002; }
        location / { proxy_pass http://127.0.0.1:4002; proxy_http_version 1.1;
          proxy_set_header Upgrade $http_upgrade; proxy_set_header Connection upgrade; } } }`,
  )
  return { certificate, config }
}

testOnHosts('a peer that may only reach port 443 joins over WebSocket', whyNoRouters() ?? noNginx, async (tools) => {
  const internet = await Internet.on(tools)
  const [host, site] = [await internet.publicHost(1), await internet.site(1, 'keep')]
  const only443 =
    'table ip wall { chain out { type filter hook forward priority 0; oifname "wan" tcp dport != 443 drop; }; }'
  await site.router.run(withNft(`echo '${only443}' | nft -f -`))
  const { certificate, config } = nginxFiles(tools.dir())
  const nginx = host.spawn(['sh', '-c', withNft(`exec nginx -e stderr -c ${config}`)], { stdio: 'inherit' })
  const ended = once(nginx, 'close')
  tools.use(() => nginx.kill('SIGKILL') && ended)
  const address = '/ip4/203.0.113.1/tcp/443/tls/ws'
  const server = await startOn(tools, host, {
    listen: ['/ip4/127.0.0.1/tcp/4002/ws', '/ip4/203.0.113.1/tcp/4001'],
    announce: [address],
  })
  const [announced] = (await server.call('status')).addresses
  assert.is(announced, `${address}/p2p/${server.id}`)

  const env = { NODE_EXTRA_CA_CERTS: certificate }
  const shop = await startOn(tools, site.host, { join: [announced] }, env)
  await until(() => friendOf(shop, server), patienceMs)
  await shop.call('createLog')
  await server.call('consume')
  assert.is(await shop.call('work', 7), 49)

  const laptop = await startOn(tools, (await internet.site(2, 'keep')).host, { join: ['/ip4/203.0.113.1/tcp/4001'] })
  const [first, second] = shop.id < laptop.id ? [shop, laptop] : [laptop, shop]
  const why = `needs a TCP connection to a relay, and ${first === shop ? 'this' : 'the other'} peer has none`
  await until(async () => (await friendOf(first, second))?.whyRelayed?.endsWith(why), patienceMs, why)

  const joinAt = (path) => startOn(tools, site.host, { join: [`${address}/http-path/${path}`], listen: [] }, env)
  const [below, plain] = [await joinAt('grapevine'), await joinAt('plain')]
  await until(() => friendOf(below, server), patienceMs)
  await until(async () => /must pass the Upgrade/.test((await plain.call('status')).joins[0].failure), patienceMs)

  const stranger = await startOn(tools, site.host, { join: [announced], listen: [], mesh: 'another secret' }, env)
  await until(async () => /cluster secret/.test((await stranger.call('status')).joins[0].failure), patienceMs)
  assert.equal(await stranger.call('friends'), [])
})

testOnHosts(
  'a forwarded port needs no relay, and a peer comes back after its address changed',
  whyNoRouters(),
  async (tools) => {
    const internet = await Internet.on(tools)
    const [host, site] = [await internet.publicHost(1), await internet.site(1, 'keep')]
    const forward =
      'table ip ports { chain in { type nat hook prerouting priority -100; iifname "wan" tcp dport 5001 dnat to 192.168.1.2:4001; }; }'
    await site.router.run(withNft(`echo '${forward}' | nft -f -`))
    const server = await startOn(tools, host, {})
    const options = { join: ['/ip4/203.0.113.1/tcp/4001'], announce: ['/ip4/203.0.113.101/tcp/5001'] }
    const shop = await startOn(tools, site.host, options)
    await until(async () => (await shop.call('status')).reachability.state === 'direct', patienceMs)
    await shop.call('createLog')
    await server.call('consume')
    assert.is(await shop.call('work', 2), 4)

    await site.host.run(
      'ip addr flush dev lan1; ip addr add 192.168.1.9/24 dev lan1; ip route replace default via 192.168.1.1',
    )
    const changedAt = Date.now()
    await until(async () => (await shop.call('work', 3).catch(() => -1)) === 9, patienceMs, 'work goes on')
    process.stdout.write(`work went on ${Date.now() - changedAt} ms after the address changed\n`)
    const hasNewAddress = async () => (await friendOf(server, shop))?.addresses.some((each) => each.includes('.1.9/'))
    await until(hasNewAddress, patienceMs)
    // The forwarded port now leads nowhere, so the peer falls back on a relay.
    await until(async () => (await shop.call('status')).reachability.state === 'relayed', patienceMs)
    assert.match((await shop.call('status')).reachability.failingAddresses[0], options.announce[0])
  },
)

const noIpv6 = existsSync('/proc/net/if_inet6') ? undefined : 'needs IPv6'

testOnHosts('a dual-stack peer relays between IPv4 and IPv6', whyNoRouters() ?? noIpv6, async (tools) => {
  const internet = await Internet.on(tools)
  const hosts = [await internet.publicHost(1), await internet.publicHost(2), await internet.publicHost(3)]
  await hosts[0].run('ip addr add fd00::1/64 dev wan nodad')
  await hosts[2].run('ip -4 addr flush dev wan; ip addr add fd00::3/64 dev wan nodad')
  const listen = ['/ip4/203.0.113.1/tcp/4001', '/ip6/fd00::1/tcp/4001']
  const four = await startOn(tools, hosts[1], {})
  // The relay dials one peer, and is dialled by the other peer.
  const both = await startOn(tools, hosts[0], { listen, join: ['/ip4/203.0.113.2/tcp/4001'] })
  const six = await startOn(tools, hosts[2], { listen: ['/ip6/::/tcp/4001'], join: [listen[1]] })
  for (const peer of [four, six])
    await until(async () => (await peer.call('status')).reachability.relays.includes(both.id), patienceMs)
  await until(async () => (await friendOf(four, six))?.relay === both.id, patienceMs)
  assert.match((await friendOf(four, six)).whyRelayed, 'only on IPv6')
  await four.call('createLog')
  await six.call('consume')
  assert.is(await four.call('work', 7), 49)
})

test.run()
