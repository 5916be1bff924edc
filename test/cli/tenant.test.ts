/** `grapevine tenant` and the commands for backlogs. They reach a running peer through `connectPeer`. */
import * as assert from 'uvu/assert'
import { Neighbourhood, ok } from '../helper/process.ts'
import { suite } from '../helper/suite.ts'

const test = suite('cli')

test(
  'a tenant is created, changed and deleted, and a log gets a backlog quota and is terminated',
  async (tools) => {
    const peer = await new Neighbourhood(tools).up('only', ['--no-discovery'])
    const run = (args: string, input = '') => peer.run(args.split(' '), input)
    const text = async (args: string, input?: string) => (await ok(run(args, input))).stdout.toString()
    const json = async (args: string) => JSON.parse(await text(`${args} --json`))
    await text('user create alice', 'secret\n')
    const created = await json('tenant create acme --administrator alice --max-storage 10GB --max-queues 3')
    assert.equal([created.administrators, created.quota.maxQueues], [['alice'], 3])
    assert.match((await run('tenant create acme --max-queues 4')).stderr, 'exists')
    await text('log create orders --namespace acme/shop')
    assert.match(await text('tenant list'), /^acme +1 +alice$/m)
    const changed = await json('tenant set acme --max-storage none --max-rate 1000 --no-administrator')
    const quota = { maxQueues: 3, maxBytesPerSecond: 1_000 }
    assert.equal(changed, { name: 'acme', administrators: [], quota, namespaces: ['acme/shop'] })
    const settings = await text(
      'log set orders --namespace acme/shop --backlog-max-age 1h --backlog-action evict --ttl 2h',
    )
    assert.match(settings, /^backlog quota .*then evict\nttl /m)
    assert.ok((await json('log terminate orders --namespace acme/shop --yes')).ends.every((end) => end === 0))
    assert.match((await run('log append orders late --namespace acme/shop')).stderr, 'terminated')
    assert.is.not((await run('tenant delete acme')).code, 0)
    await text('tenant delete acme --yes')
    assert.match((await run('tenant show acme')).stderr, /no tenant|does not exist/)
  },
  { deadlineMs: 240_000 },
)

test.run()
