/** Every command of pulsar-admin works, or is refused with a reason. */
import { once } from 'node:events'
import { writeFileSync } from 'node:fs'
import { createServer } from 'node:http'
import { join } from 'node:path'
import { buffer } from 'node:stream/consumers'
import * as assert from 'uvu/assert'
import { serve } from '../../../node/serve.ts'
import { PulsarClient } from '../../gateway/pulsar/client.ts'
import { peerOf } from '../../helper/mesh.ts'
import { suite } from '../../helper/suite.ts'
import { testWithJava } from '../kafka/java.ts'
import { run } from '../kafka/program.ts'
import { argumentsIn, schema, verdictOf } from './tools/commands.ts'

const test = suite('pulsar-admin')
const place = (name) => join(import.meta.dirname, 'tools', name)
const headers = { authorization: `Basic ${btoa('root:secret')}`, 'content-type': 'application/json' }

/** Logs each request in, records the answers, and gives each command a namespace with a topic and a message. */
async function relayOf(use, peer) {
  const options = { listen: '127.0.0.1:0', users: { root: 'secret' } }
  const { address } = use(await serve(peer, { protocol: 'pulsar', ...options }))
  const { endpoint } = use(await serve(peer, { protocol: 'pulsar-admin', ...options }))
  const client = await PulsarClient.open(use, address, { token: 'root:secret' })
  const put = (path, body) => fetch(`${endpoint}/admin/v2/${path}`, { method: 'PUT', headers, body })
  const answers = new Map()
  let [command, namespace] = ['', '']
  const prepare = async () => {
    if (namespace !== '')
      await fetch(`${endpoint}/admin/v2/namespaces/${namespace}?force=true`, { method: 'DELETE', headers })
    namespace = `public/n${answers.size}`
    await put(`namespaces/${namespace}`)
    if (!/^(topic|persistent|non-persistent|schemas)/.test(command)) return namespace
    if (command.includes('partitioned')) await put(`persistent/${namespace}/p/partitions`, '1')
    if (command.startsWith('non-persistent')) await put(`non-persistent/${namespace}/t`)
    await put(`persistent/${namespace}/t/subscription/s`)
    const producer = await client.producer(`persistent://${namespace}/t`)
    const { ledgerId } = await producer.send('tea')
    await producer.close()
    const post = (path, body) => fetch(`${endpoint}/admin/v2/${path}`, { method: 'POST', headers, body })
    if (command.endsWith('revoke-permission')) await post(`persistent/${namespace}/t/permissions/ann`, '["consume"]')
    if (command.startsWith('schemas')) await post(`schemas/${namespace}/t/schema`, schema)
    return `${namespace} ${ledgerId}`
  }
  const relay = createServer(async (request, response) => {
    const { method, url } = request
    if (url.startsWith('/next/')) {
      command = url.slice('/next/'.length).replace('/', ' ')
      answers.set(command, [])
      return response.end(await prepare())
    }
    const body = await buffer(request)
    const answer = await fetch(endpoint + url, { method, headers, ...(body.length > 0 && { body }) })
    const bytes = Buffer.from(await answer.arrayBuffer())
    answers.get(command).push({ status: answer.status, text: `${method} ${url} ${bytes}` })
    response.writeHead(answer.status, Object.fromEntries(answer.headers)).end(bytes)
  }).listen(0, '127.0.0.1')
  await once(relay, 'listening')
  use(() => void relay.close().closeAllConnections())
  return { url: `http://127.0.0.1:${relay.address().port}`, answers }
}

testWithJava(
  test,
  'each command works, or is refused with a reason',
  async (tools, java) => {
    const peer = await peerOf(tools.use)
    await peer.users.add('ann', { password: 'secret' })
    const [{ url, answers }, file] = [await relayOf(tools.use, peer), join(tools.dir(), 'arguments')]
    writeFileSync(
      file,
      argumentsIn(tools.dir())
        .map((row) => row.join('\t'))
        .join('\n'),
    )
    const rows = (await run(tools, java(place('Commands.java'), url, file))).map((line) => line.split('\t'))
    const {
      works = [],
      refused = [],
      local = [],
      fails = [],
    } = Object.groupBy(rows, ([name, isDone]) => verdictOf(name, isDone === 'true', answers.get(name) ?? []))
    process.stdout.write(
      `${works.length} work, ${refused.length} are refused, ${local.length} need a user's code, ${fails.length} fail\n`,
    )
    const whyOf = ([name, , line, error]) => `${line}: ${answers.get(name)?.at(-1)?.text.slice(0, 200) ?? error}`
    assert.is(fails.length, 0, fails.map(whyOf).join('\n'))
    assert.ok(works.length > 300)
  },
  place('pom.xml'),
)

test.run()
