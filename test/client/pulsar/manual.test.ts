/** Runs the programs of docs/start/five-systems.md on three peers, one of which is killed on the way. */
import { readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import * as assert from 'uvu/assert'
import { blocksOf, modules, pages } from '../../helper/manual.ts'
import { suite } from '../../helper/suite.ts'
import { compiled, testWithJava } from '../jms/java.ts'
import { run } from '../kafka/program.ts'
import { clusterOf } from './cluster.ts'

const test = suite('client')
const text = pages.find(({ path }) => path === 'docs/start/five-systems.md')?.text ?? ''
const [setUp, kafka, pulsar, jms, sqs, amqp, api] = blocksOf(text).map(({ code }) => code)
const ports = { kafka: 9092, 'schema-registry': 8081, pulsar: 6650, openwire: 61616, sqs: 9324, amqp: 5672 }

await testWithJava(test, 'one message passes through the clients of five systems', async (tools) => {
  const serve = Object.keys(ports).map((protocol) => `${protocol}=127.0.0.1:0`)
  const { peers } = await clusterOf(tools, ['--serve', serve.join(',')])
  const fileOf = (name: string, given: string, at: number) => {
    const [{ serves, api: address }] = peers[at].events
    const token = readFileSync(join(peers[at].data, 'token'), 'utf8').trim()
    let code = given
      .replace('process.env.API', JSON.stringify(address))
      .replace('process.env.TOKEN', JSON.stringify(token))
    for (const [protocol, port] of Object.entries(ports))
      code = code.replace(`127.0.0.1:${port}`, new URL(serves[protocol]).host)
    const file = join(tools.dir(), name)
    writeFileSync(
      file,
      code.replace(/(?<=from )'([^']+)'/g, (_, module: string) => JSON.stringify(modules[module])),
    )
    return file
  }
  const command = async (line: string) => {
    const { code, stderr } = await peers[2].run(line.split(' ').slice(1))
    assert.is(code, 0, stderr)
  }
  const java = await compiled(tools, join(import.meta.dirname, '../jms/java/pom.xml'), [fileOf('Europe.java', jms, 2)])
  for (const line of setUp.trim().split('\n')) await command(line)
  await run(tools, ['python3', fileOf('order.py', kafka, 0)])
  await run(tools, ['python3', fileOf('price.py', pulsar, 1)])
  await peers[1].kill()
  await run(tools, java('Europe'))
  await run(tools, [process.execPath, fileOf('pack.mjs', sqs, 0)])
  await command(/`(grapevine queue set [^`]+)`/.exec(text)[1])
  await run(tools, [process.execPath, fileOf('reject.mjs', amqp, 2)])
  assert.equal(await run(tools, [process.execPath, fileOf('find.mts', api, 0)]), ['teapot for 20, packed'])
})

test.run()
