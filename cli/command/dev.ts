import { randomInt } from 'node:crypto'
import { flushCompileCache } from 'node:module'
import { setTimeout as sleep } from 'node:timers/promises'
import { type Command, InvalidArgumentError } from 'commander'
import { GrapevineError, isError, type Peer } from '../../node/index.ts'
import type { Protocol } from '../../node/serve.ts'
import type { ChaosEvent, DevCluster, DevOptions, Fault } from '../../node/testing.ts'
import type { Login } from '../connect/login.ts'
import { withRunningApi } from '../connect/open.ts'
import { definitionsDescription, readDefinitions } from '../definitions.ts'
import { environmentWith, runChild } from '../dev/child.ts'
import { atLeastOne, count, each, folder } from '../options/argument.ts'
import { dialect, dialectHelp, serving } from '../options/serve.ts'
import { apiDescription } from '../options/shared-options.ts'
import { note, paint, tell, tellIfUnexpected, writeJson } from '../output.ts'
import { aborted, started, stopSignal } from '../process/stop.ts'

const faults = 'duplicate, reorder, disconnect, lost-confirm, slow, rebalance, kill'

export function addDev(program: Command): void {
  program
    .command('dev')
    .description(
      'Run an isolated cluster with all protocols, for development and tests. It accepts any login, and by default keeps nothing.',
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
    .option(
      '--chaos <list>',
      `inject these faults often: ${faults}. With \`manual\`, only \`grapevine chaos\` does`,
      faultsIn,
    )
    .option('--definitions <file>', definitionsDescription)
    .option('--seed <n>', 'repeat the choices of an earlier run with --chaos (default: random)', count)
    .option('--allow-push <host>', 'as for `up`. Loopback is always allowed (repeatable)', each)
    .option('--strict', 'refuse the options of other systems that Grapevine cannot honour, instead of reporting them')
    .option('--dialect <broker>', dialectHelp, dialect)
    .option('--json', 'print a `ready` event, and each fault, as JSON lines')
    .action(dev)
}

export function addReset(program: Command): void {
  program
    .command('reset')
    .description('Delete everything in a cluster of `grapevine dev`. Clients stay connected.')
    .option('--api <host:port>', apiDescription)
    .option('--json', 'print the result as JSON')
    .action(async ({ api, json }: { api?: string; json?: boolean }) => {
      await postToDev(api, 'reset')
      if (json) await writeJson({ reset: true })
      else note('the cluster was reset')
    })
}

export function addChaos(program: Command): void {
  program
    .command('chaos')
    .description('Make a fault strike on its next occasion, in a cluster of `grapevine dev --chaos`.')
    .argument('<fault>', `one of ${faults}`)
    .option('--api <host:port>', apiDescription)
    .option('--json', 'print the result as JSON')
    .action(async (fault: string, { api, json }: { api?: string; json?: boolean }) => {
      await postToDev(api, `chaos/${encodeURIComponent(fault)}`)
      if (json) await writeJson({ armed: fault })
    })
}

function faultsIn(text: string): Fault[] {
  return text === 'manual' ? [] : text.split(',').map((name) => name.trim() as Fault)
}

function protocolsIn(text: string): Protocol[] {
  if (/[=?]/.test(text)) throw new InvalidArgumentError('Give only names. `grapevine up` takes addresses too.')
  return serving(text).map(({ protocol }) => protocol)
}

async function dev(command: string[], given: DevOptions & { json?: boolean; definitions?: string }): Promise<void> {
  const { peers, serve, randomPorts = false, bind, advertise, data, strict, allowPush, chaos, json } = given
  const { seed = chaos && randomInt(1_000_000) } = given
  const onFault = ({ fault, what }: ChaosEvent) => {
    if (json) writeJson({ event: 'fault', fault, what }).catch(tellIfUnexpected)
    else note(`${paint('yellow', `chaos ${fault}:`)} ${what}`)
  }
  const token = process.env.GRAPEVINE_TOKEN?.trim() || undefined
  // With a command, a signal ends this process until the command has started, and then goes to the command.
  const stop = command.length === 0 ? stopSignal() : new AbortController().signal
  const { startCluster } = await import('../../node/testing.ts')
  const options = {
    peers,
    serve,
    randomPorts,
    bind,
    advertise,
    data,
    strict,
    dialect: given.dialect,
    allowPush,
    token,
    chaos,
    seed,
    onFault,
  }
  const file = given.definitions === undefined ? undefined : await readDefinitions(given.definitions)
  const starting = startCluster({ ...options, definitions: file?.definitions })
  const explained = (error: unknown) =>
    isError(error, 'InvalidOption') && !(error.data.option in options) ? (file?.explain(error) ?? error) : error
  const cluster = await started(
    starting.catch((error) => Promise.reject(explained(error))),
    stop,
  )
  const isExposed = bind !== undefined && !/^(127\.|::1$)/.test(bind)
  try {
    const shown = shownOf(cluster, { json, isExposed, hasToken: token !== undefined, hasCommand: command.length > 0 })
    if (json) await writeJson({ ...(await readyOf(cluster)), ...shown, seed })
    else greet(shown.env, shown.page)
    if (isExposed && !json)
      note('For commands, or a console beyond loopback, start with GRAPEVINE_TOKEN. `grapevine open` creates a link.')
    for (const warning of cluster.warnings) tell(warning)
    for (const { peer } of cluster.members) tellWarnings(peer).catch(tellIfUnexpected)
    if (chaos?.length && !json) tell(`chaos is on: repeat this run with --seed ${seed}`)
    if (isExposed)
      tell(`${paint('yellow', 'no login')} on ${bind}: anybody on the network can read, send and delete messages`)
    flushCompileCache()
    if (command.length === 0) await aborted(stop)
    else process.exitCode = await runChild(command, environmentWith(cluster.env))
  } finally {
    await cluster.close()
  }
}

async function tellWarnings(peer: Peer): Promise<void> {
  for await (const event of peer.events()) {
    if (event.type === 'option-unmet')
      tell(`${paint('yellow', 'unmet')} ${event.protocol} ${event.option}: ${event.reason}`)
    if (event.type === 'topic-taken') tell(`${paint('yellow', 'warning')} ${event.reason}`)
  }
}

/** Chooses the link and variables to print. The `ready` event is a program's only way to learn a generated token. */
export function shownOf(
  { env, link }: DevCluster,
  run: { json: boolean | undefined; isExposed: boolean; hasToken: boolean; hasCommand: boolean },
): { page: string; env: DevCluster['env'] } {
  if (!run.hasToken && (run.json || !(run.hasCommand || run.isExposed))) return { page: link(), env }
  const { GRAPEVINE_TOKEN: _, ...others } = env
  return { page: link({ anywhere: !run.isExposed }), env: others }
}

async function readyOf({ members }: DevCluster): Promise<object> {
  const peers = await Promise.all(
    members.map(async ({ peer, ...member }) => {
      const { id, data } = await peer.status()
      return { id, data, ...member }
    }),
  )
  return { event: 'ready', pid: process.pid, ...peers[0], peers }
}

function greet(env: DevCluster['env'], page: string): void {
  note(paint('green', 'Grapevine is ready.'))
  for (const [name, value] of Object.entries({ ...env, console: paint('cyan', page) }))
    note(`  ${name.padEnd(24)} ${value}`)
}

const restartMs = 10_000

/** Rejects with `ApiFailed`. */
async function postToDev(api = '127.0.0.1:7400', path: string): Promise<void> {
  const failure = (why: string, status = 0, cause?: unknown) => new GrapevineError('ApiFailed', why, { status }, cause)
  const post = async (login: Login): Promise<Response> => {
    if (!('token' in login)) throw failure('this command needs the token of the cluster, and takes no user', 401)
    const { token } = login
    // Under `dev --chaos`, the peer may be starting again.
    for (const end = Date.now() + (api === process.env.GRAPEVINE_API ? restartMs : 0); ; await sleep(200)) {
      try {
        return await fetch(`http://${api}/v1/dev/${path}`, {
          method: 'POST',
          headers: { authorization: `Bearer ${token}` },
        })
      } catch (error) {
        if (Date.now() >= end) throw failure(`no cluster answers at ${api}: give its address with --api`, 0, error)
      }
    }
  }
  const response = await withRunningApi({ api }, post)
  if (response === undefined || response.ok) return
  if (response.status === 404) throw failure(`the peer at ${api} was not started by \`grapevine dev\``, 404)
  throw failure(((await response.json()) as { message: string }).message, response.status)
}
