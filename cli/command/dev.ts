import { flushCompileCache } from 'node:module'
import { type Command, InvalidArgumentError } from 'commander'
import { GrapevineError } from '../../node/index.ts'
import type { Protocol } from '../../node/serve.ts'
import type { DevCluster, DevOptions } from '../../node/testing.ts'
import { atLeastOne, folder } from '../argument.ts'
import { environmentWith, runChild } from '../dev/child.ts'
import { withRunningApi } from '../open.ts'
import { note, paint, tell, writeJson } from '../output.ts'
import { serving } from '../serve.ts'
import { apiDescription } from '../shared-options.ts'
import { aborted, started, stopSignal } from '../stop.ts'

export function addDev(program: Command): void {
  program
    .command('dev')
    .description(
      'Run an isolated cluster with all protocols, for development and tests. It accepts any login, and keeps nothing.',
    )
    .argument('[command...]', 'a command to run with the connection strings in its environment. Put `--` before it')
    .option(
      '--peers <n>',
      'the number of peers. The ports of each further peer are 100 higher (default: 1)',
      atLeastOne,
    )
    .option('--serve <list>', 'the protocols to serve, separated by commas (default: everything)', protocolsIn)
    .option('--random-ports', 'listen on free ports instead of the usual ones')
    .option('--bind <ip>', 'the address to listen on, such as 0.0.0.0 in a container (default: 127.0.0.1)')
    .option('--advertise <host[:port]>', "the address at which Kafka's clients reach the cluster (default: localhost)")
    .option('--data <dir>', 'keep the data in this directory (default: in memory)', folder)
    .option('--strict', 'refuse the options of other systems that Grapevine cannot honour, instead of reporting them')
    .option('--json', 'print a `ready` event as a JSON line')
    .action(dev)
}

export function addReset(program: Command): void {
  program
    .command('reset')
    .description('Delete everything in a cluster of `grapevine dev`. Clients stay connected.')
    .option('--api <host:port>', apiDescription)
    .action(async ({ api }: { api?: string }) => {
      await postToDev(api, 'reset')
      note('the cluster is empty')
    })
}

function protocolsIn(text: string): Protocol[] {
  if (/[=?]/.test(text)) throw new InvalidArgumentError('Give only names. `grapevine up` takes addresses too.')
  return serving(text).map(({ protocol }) => protocol)
}

async function dev(command: string[], given: DevOptions & { json?: boolean }): Promise<void> {
  const { peers, serve, randomPorts = false, bind, advertise, data, strict, json } = given
  const token = process.env.GRAPEVINE_TOKEN?.trim() || undefined
  // With a command, a signal ends this process until the command has started, and then goes to the command.
  const stop = command.length === 0 ? stopSignal() : new AbortController().signal
  const { startCluster } = await import('../../node/testing.ts')
  const cluster = await started(startCluster({ peers, serve, randomPorts, bind, advertise, data, strict, token }), stop)
  try {
    if (json) await writeJson(await readyOf(cluster))
    else greet(cluster, command.length === 0 && token === undefined)
    if (bind !== undefined && !/^(127\.|::1$)/.test(bind))
      tell(`${paint('yellow', 'no login')} on ${bind}: anybody on the network can read, send and delete messages`)
    flushCompileCache()
    if (command.length === 0) await aborted(stop)
    else process.exitCode = await runChild(command, environmentWith(cluster.env))
  } finally {
    await cluster.close()
  }
}

async function readyOf({ members, env, link }: DevCluster): Promise<object> {
  const peers = await Promise.all(
    members.map(async ({ peer, ...member }) => {
      const { id, data } = await peer.status()
      return { id, data, ...member }
    }),
  )
  return { event: 'ready', pid: process.pid, ...peers[0], page: link(), env, peers }
}

function greet({ env, link }: DevCluster, showsToken: boolean): void {
  note(paint('green', 'Grapevine is ready.'))
  const shown = Object.entries(env).filter(([name]) => showsToken || name !== 'GRAPEVINE_TOKEN')
  for (const [name, value] of [...shown, ['console', paint('cyan', link())]]) note(`  ${name?.padEnd(24)} ${value}`)
}

/** Rejects with `ApiFailed`. */
async function postToDev(api = '127.0.0.1:7400', path: string): Promise<void> {
  const failure = (why: string, status = 0, cause?: unknown) => new GrapevineError('ApiFailed', why, { status }, cause)
  const response = await withRunningApi({ api }, ({ token }) =>
    fetch(`http://${api}/v1/dev/${path}`, { method: 'POST', headers: { authorization: `Bearer ${token}` } }).catch(
      (error) => Promise.reject(failure(`no cluster answers at ${api}: give its address with --api`, 0, error)),
    ),
  )
  if (response === undefined || response.ok) return
  if (response.status === 404) throw failure(`the peer at ${api} was not started by \`grapevine dev\``, 404)
  throw failure(`${path} failed: ${await response.text()}`, response.status)
}
