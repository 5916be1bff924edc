import * as assert from 'uvu/assert'
import { freePort } from '../../sim/bench/systems/daemon.ts'
import { Neighbourhood, ok } from '../helper/process.ts'
import { suite } from '../helper/suite.ts'
import { until } from '../helper/until.ts'

const test = suite('cli/link')
const out = async (peer, line) => String((await ok(peer.run(line.split(' ')))).stdout)
const reaches = (peer, state) =>
  until(async () => (await peer.client.links.list())[0]?.state === state, 30_000, `${peer.name} is ${state}`)

test(
  'a site exchanges messages with its hub, restarts with the same command line, and is locked out',
  async (tools) => {
    const here = new Neighbourhood(tools)
    const address = `/ip4/127.0.0.1/tcp/${await freePort()}`
    const hub = await here.up('hub', ['--no-discovery', '--mesh', 'hub', '--link-listen', address])
    assert.match(hub.events[0].linkAddresses[0], `${address}/p2p/`)
    assert.match(await out(hub, 'status'), new RegExp(`accepts links +${address}`))
    await out(hub, 'subject bind shops/# --log readings')
    assert.match(await out(hub, 'subject bindings'), /shops\/# +readings/)
    const flows = '--in queue:orders --in subject:shops/{link}/# --out topic:prices'
    const line = ['--no-discovery', '--link', (await out(hub, `link invite shop-7 ${flows} --quiet`)).trim()]
    assert.match(await out(hub, 'link list'), /shop-7 +hub +invited/)

    const shop = await here.up('shop', line)
    await reaches(hub, 'connected')
    await out(shop, 'queue send orders first')
    await out(shop, 'subject publish shops/shop-7/fridge cold')
    await out(hub, 'pub prices cheap')
    assert.match(await out(hub, 'queue receive orders --ack --wait 30s'), 'first')
    assert.match(await out(hub, 'log read readings --from earliest --count 1'), 'cold')
    assert.match(await out(shop, 'sub prices --from earliest --count 1'), 'cheap')
    assert.match(await out(shop, 'link list'), /shop-7 +site +connected for/)

    await out(hub, 'link set shop-7 --out topic:prices --out queue:tasks --max-rate 1MB')
    await out(hub, 'queue send tasks count')
    assert.match(await out(hub, 'link show shop-7'), /out +queue:tasks +1 .*link accept shop-7/)
    await out(shop, 'link accept shop-7')
    assert.match(await out(shop, 'queue receive tasks --ack --wait 30s'), 'count')

    await shop.kill()
    await reaches(hub, 'offline')
    const again = await here.up('shop', line)
    await out(again, 'queue send orders second')
    assert.match(await out(hub, 'queue receive orders --ack --wait 30s'), 'second')

    await out(hub, 'link delete shop-7')
    await reaches(again, 'refused')
    const doctor = await again.run(['doctor'])
    assert.is(doctor.code, 1)
    assert.match(String(doctor.stdout), 'The hub of link shop-7 refuses this site')
    assert.equal(JSON.parse(await out(hub, 'link list --json')), [])
  },
  { deadlineMs: 180_000 },
)

test.run()
