/** ActiveMQ's own client in the versions 5 and 6, and Spring, through three peers. */
import { readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import * as assert from 'uvu/assert'
import { certificates } from '../../gateway/certificates.ts'
import type { PeerProcess } from '../../helper/process.ts'
import { sizes, suite, type TestTools } from '../../helper/suite.ts'
import { until } from '../../helper/until.ts'
import { overTls } from '../kafka/cluster.ts'
import { run, start } from '../kafka/program.ts'
import { type Cluster, clusterOf } from './cluster.ts'
import { compiled, type Java, testWithJava } from './java.ts'

const test = suite('client')
const place = (name: string) => join(import.meta.dirname, 'java', name)

/** Version 5 of the client has the same API in the package `javax`. */
function programOf(tools: TestTools, name: string, version: number): Promise<Java> {
  const source = readFileSync(place(name), 'utf8')
  const copy = join(tools.dir(), name)
  writeFileSync(copy, version === 5 ? source.replaceAll('jakarta.jms', 'javax.jms') : source)
  return compiled(tools, place(version === 5 ? 'pom-5.xml' : 'pom.xml'), [copy])
}

async function createUser({ peers }: Cluster): Promise<void> {
  const allowed = '^app|^ActiveMQ\\.DLQ$'
  await peers[0]?.client.users.add('app', { password: 'secret' })
  await peers[0]?.client.users.setRights('app', '/', { configure: allowed, write: allowed, read: allowed })
  for (const { client } of peers)
    await until(async () => (await client.users.list()).some(({ rights }) => rights.length > 0), 30_000, 'the user')
}

async function connectionsOf(peer: PeerProcess): Promise<number> {
  return (await peer.status()).serves?.find(({ protocol }) => protocol === 'openwire')?.connections ?? 0
}

for (const [part, version] of sizes(test, 6, 5))
  await testWithJava(
    part,
    `activemq-client ${version} uses queues, topics and transactions over TLS`,
    async (tools) => {
      const [java, cluster] = await Promise.all([programOf(tools, 'Flow.java', version), clusterOf(tools, overTls)])
      await createUser(cluster)
      assert.equal(await run(tools, java('Flow', certificates.old.cert, ...cluster.urls)), [
        'wrong password: JMSSecurityException',
        'no rights: JMSSecurityException',
        'selected: 500 [a, b, 3] item',
        'browsed: 50',
        'dead: 50',
        'result: committed',
        'topic: 100 in order',
        'durable: kept',
        'reply: pong',
        'XA: XA transactions are not supported: use a transacted session',
      ])
    },
  )

for (const { version, kills, backlogMax } of [
  { version: 6, kills: 1, backlogMax: 50 },
  { version: 6, kills: 3, backlogMax: 1e9 },
  { version: 5, kills: 3, backlogMax: 1e9 },
]) {
  await testWithJava(
    test.release,
    `activemq-client ${version} fails over when its peer is killed (kills: ${kills})`,
    async (tools) => {
      const [java, cluster] = await Promise.all([programOf(tools, 'Failover.java', version), clusterOf(tools)])
      const program = start(tools, java('Failover', `${backlogMax}`, ...cluster.urls))
      const flows = () => {
        const before = program.lines().length
        return program.until(() => program.lines().length > before + 50, 'messages flow')
      }
      for (let kill = 0; kill < kills; kill++) {
        await flows()
        const counts = await Promise.all(cluster.peers.map(connectionsOf))
        const at = counts.indexOf(Math.max(...counts))
        await cluster.peers[at]?.kill()
        await flows()
        await cluster.restart(at)
      }
      program.stdin.end()
      const lines = (await program.ended).filter((line) => line !== 'received')
      assert.equal(lines, ['temporary queue works', 'lost [], twice 0'])
    },
  )
}

await testWithJava(test, "Spring's JmsTemplate and @JmsListener work through three peers", async (tools) => {
  const [java, { urls }] = await Promise.all([programOf(tools, 'Spring.java', 6), clusterOf(tools)])
  const lines = await run(tools, java('Spring', ...urls))
  assert.equal(lines, ['invoice for grapes to eu', 'grapes to us', 'RIPE?', 'harvested'])
})

test.run()
