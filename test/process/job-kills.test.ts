/**
 * Workers and a sender know three servers, and have no code for leases, retries or reconnecting. Workers and servers
 * are killed in turn. GRAPEVINE_SOAK=1 makes 20 kills.
 */
import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import * as assert from 'uvu/assert'
import { connectPeer, isError } from '../../node/index.ts'
import { freePort } from '../../sim/bench/systems/daemon.ts'
import { Neighbourhood } from '../helper/process.ts'
import { suite } from '../helper/suite.ts'
import { until } from '../helper/until.ts'

const test = suite('process')
const kills = process.env.GRAPEVINE_SOAK === undefined ? 4 : 20
/** Only against hanging. */
const patienceMs = 120_000
const rules = { keepResultsMs: 3_600_000, maxReceives: 0 }
const queues = { orders: rules, parts: rules }

async function startServers(tools) {
  const here = new Neighbourhood(tools)
  const ports = await Promise.all([freePort(), freePort(), freePort()])
  const api = ports.map((port) => `127.0.0.1:${port}`)
  const up = (at) => here.up(`${at}`, ['--api', api[at], '--expect-peers', '3'])
  const running = await Promise.all([0, 1, 2].map(up))
  const hasMet = (server) => until(async () => (await server.client.friends()).length === 2, patienceMs, 'servers meet')
  await Promise.all(running.map(hasMet))
  const token = running.map(({ data }) => readFileSync(join(data, 'token'), 'utf8'))
  const kill = async (turn) => {
    const at = turn % running.length
    await running[at].kill()
    running[at] = await up(at)
    await hasMet(running[at])
  }
  return { login: { api, token }, kill }
}

function startWorkers(tools, login) {
  const here = new Neighbourhood(tools, join(import.meta.dirname, 'job-worker.ts'))
  const attempts = []
  const start = () =>
    here.start([JSON.stringify(login), JSON.stringify(queues)], (line) => attempts.push(JSON.parse(line)))
  const running = [start(), start()]
  const kill = async (turn) => {
    const at = turn % running.length
    await running[at].kill()
    const { code, stderr } = await running[at].ended
    assert.is(code, 'SIGKILL', `a worker has ended by itself: ${stderr}`)
    running[at] = start()
  }
  return { attempts, kill }
}

/** Every fifth job has two children. Some jobs fail, and so do some parents with their children. */
function jobOf(number) {
  const job = (queue, jobId, isDoomed) => ({ queue, jobId, value: { isDoomed } })
  const order = job('orders', `order ${number}`, number % 7 === 0)
  if (number % 5 !== 0) return order
  const children = [job('parts', `left ${number}`, false), job('parts', `right ${number}`, number % 3 === 0)]
  return { ...order, children, onChildFailure: number % 2 === 0 ? 'ignore' : 'fail' }
}

async function send(peer, job) {
  const { queue, value, jobId, children } = job
  if (children === undefined) return peer.queue(queue, rules).send(value, { jobId })
  // A commit whose server dies has an open outcome. Its job id makes it safe to repeat.
  const isOpen = (error) => (isError(error, 'CommitUnknown') ? false : Promise.reject(error))
  await until(() => peer.commit({ send: [job] }).then(() => true, isOpen), patienceMs, `${jobId} is sent`)
}

function endingOf(peer, { queue, jobId }) {
  const onFailure = (error) =>
    isError(error, 'JobFailed') ? { error: error.data.errors.at(-1) } : Promise.reject(error)
  return peer.queue(queue, rules).job(jobId).result().catch(onFailure)
}

function judge(job, endings, attempts) {
  const { jobId, value, children = [], onChildFailure } = job
  const ending = endings.get(jobId)
  const marks = attempts.filter(({ id }) => id === jobId).map(({ mark }) => mark)
  const outcomeOf = ({ mark, error }) => mark ?? error
  if (onChildFailure === 'fail' && children.some((child) => child.value.isDoomed)) {
    assert.equal(marks, [], `${jobId} ran although its child failed`)
    assert.match(ending.error, 'child 1 has failed')
    return
  }
  assert.ok(marks.includes(outcomeOf(ending)), `${jobId} has the outcome of none of its attempts`)
  assert.is('error' in ending, value.isDoomed, jobId)
  const outcomes = children.map((child) => outcomeOf(endings.get(child.jobId)))
  if (!value.isDoomed) assert.equal(ending.children, outcomes, jobId)
}

test(
  'every job ends with one result or failure, while workers and servers are killed',
  async (tools) => {
    const servers = await startServers(tools)
    const workers = startWorkers(tools, servers.login)
    const peer = tools.use(await connectPeer(servers.login))
    for (const name of Object.keys(queues)) await peer.queue(name).configure(rules)
    const jobs = []
    const endings = new Map()
    const failures = []
    const follow = async (job) => {
      const members = [job, ...(job.children ?? [])]
      jobs.push(...members)
      await send(peer, job)
      // The parent comes first: a repeated commit can return before the other servers have finished the first.
      for (const member of members) endings.set(member.jobId, await endingOf(peer, member))
    }
    const reach = async (count, what) => {
      await until(() => failures.length > 0 || endings.size >= count, patienceMs, what)
      if (failures.length > 0) throw failures[0]
    }
    let number = 0
    const sending = setInterval(() => {
      if (jobs.length - endings.size < 60) follow(jobOf(++number)).catch((error) => failures.push(error))
    }, 50)
    tools.use(() => clearInterval(sending))

    for (let turn = 0; turn < kills; turn++) {
      await reach(endings.size + 30, `jobs end before kill ${turn + 1}`)
      await (turn % 2 === 0 ? servers : workers).kill(Math.floor(turn / 2))
    }
    clearInterval(sending)
    await reach(jobs.length, 'all jobs end')

    for (const job of jobs) {
      judge(job, endings, workers.attempts)
      assert.equal(await endingOf(peer, job), endings.get(job.jobId), `the ending of ${job.jobId} has changed`)
    }
    const failed = [...endings.values()].filter((ending) => 'error' in ending).length
    const repeats = workers.attempts.length - new Set(workers.attempts.map(({ id }) => id)).size
    process.stdout.write(`    ${kills} kills, ${jobs.length} jobs, ${failed} failed, ${repeats} repeated attempts\n`)
  },
  { deadlineMs: patienceMs + kills * 60_000 },
)

test.run()
