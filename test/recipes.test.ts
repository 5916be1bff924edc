/** Runs the code of docs/start/recipes.md, against a PostgreSQL server and in Chromium. */
import { execFile, execFileSync, spawn } from 'node:child_process'
import { once } from 'node:events'
import { chownSync, globSync } from 'node:fs'
import { createServer } from 'node:http'
import type { AddressInfo } from 'node:net'
import { dirname, join } from 'node:path'
import { promisify } from 'node:util'
import { Client } from 'pg'
import * as assert from 'uvu/assert'
import { freePort } from '../sim/bench/systems/daemon.ts'
import { executablePath, startBrowser, visit } from './helper/browser.ts'
import { blocksOf, root, textOf } from './helper/manual.ts'
import { peerOf } from './helper/mesh.ts'
import { suite, type TestTools } from './helper/suite.ts'
import { until } from './helper/until.ts'

const test = suite('recipes')
const [table, outbox, server, page] = blocksOf(textOf('docs/start/recipes.md')).map(({ code }) => code)
/** Debian does not put the server's programs on the PATH. */
const [initdb] = globSync('/usr/lib/postgresql/*/bin/initdb')

/** The peer of a test comes from the sources, so its gateway must come from there too. */
function load(code: string) {
  const resolved = code.replace("'grapevine/mqtt'", JSON.stringify(import.meta.resolve('../node/mqtt.ts')))
  return import(`data:text/javascript,${encodeURIComponent(resolved)}`)
}

/** Resolves with a function that opens a connection. */
async function startPostgres({ dir, use }: TestTools) {
  const cwd = dir()
  // PostgreSQL refuses to run as root.
  const idOf = (flag: string) => Number(execFileSync('id', [flag, 'nobody']))
  const account = process.getuid() === 0 ? { uid: idOf('-u'), gid: idOf('-g') } : undefined
  if (account !== undefined) chownSync(cwd, account.uid, account.gid)
  const setup = ['-D', 'data', '--username=test', '--auth=trust', '--no-sync', '--no-locale']
  await promisify(execFile)(initdb, setup, { cwd, ...account })
  const port = await freePort()
  const args = ['-D', 'data', '-h', '127.0.0.1', '-p', String(port), '-k', '', '-F']
  const postgres = spawn(join(dirname(initdb), 'postgres'), args, { cwd, stdio: 'ignore', ...account })
  const exited = once(postgres, 'exit')
  use(() => {
    postgres.kill('SIGINT')
    return exited
  })
  const connect = async () => {
    const client = new Client({ host: '127.0.0.1', port, user: 'test', database: 'postgres' })
    await client.connect()
    use(() => client.end())
    return client
  }
  return () => until(() => connect().catch(() => undefined), 20_000, 'PostgreSQL accepts a connection')
}

async function relayJobs(tools: TestTools): Promise<void> {
  const connect = await startPostgres(tools)
  const [writer, reader] = [await connect(), await connect()]
  const peer = await peerOf(tools.use)
  const { enqueue, relay } = await load(outbox)
  const queue = peer.queue('mails')
  await writer.query(table)
  for (const end of ['ROLLBACK', 'COMMIT']) {
    await writer.query('BEGIN')
    await enqueue(writer, 'mails', [end])
    await relay(reader, peer)
    assert.is((await queue.stats()).records, 0)
    await writer.query(end)
  }
  const crashing = {
    query: (sql: string) => (sql.startsWith('DELETE') ? Promise.reject(new Error('crash')) : reader.query(sql)),
  }
  assert.match(await relay(crashing, peer).catch(String), 'crash')
  const jobs = await queue.receive({ max: 10, waitMs: 5_000 })
  assert.equal(
    jobs.map(({ value }) => value),
    [['COMMIT']],
  )
  await jobs[0].ack()
  await Promise.all([relay(reader, peer), relay(writer, peer)])
  assert.is((await queue.stats()).records, 0)
  assert.is((await reader.query('SELECT * FROM outbox')).rowCount, 0)
}

async function showUpdates({ use }: TestTools): Promise<void> {
  const peer = await peerOf(use)
  const { serve, addCustomer, update } = await load(server)
  const logins = { 1: await addCustomer(peer, 1), 12: await addCustomer(peer, 12) }
  const url = `ws://${use(await serve(peer, '127.0.0.1:0')).address}`
  const site = createServer((_, response) => response.setHeader('content-type', 'text/html').end('<title>Shop</title>'))
  await once(use(site.listen(0, '127.0.0.1')), 'listening')
  const browser = await startBrowser(use)
  const open = async () => {
    const tab = await visit(browser, `http://127.0.0.1:${(site.address() as AddressInfo).port}`, [])
    await tab.addScriptTag({ path: join(root, 'node_modules/mqtt/dist/mqtt.min.js') })
    await tab.addScriptTag({ content: page })
    return tab
  }
  const show = (tab, login, id) => tab.evaluate(`showUpdates(...${JSON.stringify([url, login, id])})`)
  const [first, second] = [await open(), await open()]
  await update(peer, 1, 'paid')
  await show(first, logins[1], 1)
  await show(second, logins[12], 12)
  await first.getByText('paid').waitFor()
  await update(peer, 1, 'shipped')
  await update(peer, 12, 'packed')
  await first.getByText('shipped').waitFor()
  await second.getByText('packed').waitFor()
  for (const other of [12, '+', '#']) assert.match(await show(first, logins[1], other).catch(String), 'Subscribe error')
  assert.match(await show(first, {}, 12).catch(String), 'Connection refused')
  assert.is(await first.textContent('body'), 'shipped')
}

const relaying = 'the outbox sends each committed job once, even if its relay crashes'
if (initdb === undefined) test.skip(relaying, 'PostgreSQL is not installed')
else test(relaying, relayJobs, { deadlineMs: 60_000 })

const showing = 'a browser shows the updates of its own customer, and is refused those of another'
if (executablePath === undefined) test.skip(showing, 'chromium is not installed')
else test(showing, showUpdates, { deadlineMs: 60_000 })

test.run()
