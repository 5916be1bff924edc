/**
 * Runs an isolated cluster in this process, for development and tests. See docs/start/development.md.
 *
 * - `plan.ts` chooses the ports, and `member.ts` opens them for one peer.
 * - `reset.ts` empties the cluster, and `chaos/` injects faults.
 */
import { mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import type { FastifyInstance } from 'fastify'
import { Serial, sleep } from '../base/async.ts'
import { closedError, GrapevineError } from '../base/errors.ts'
import { limits } from '../base/limits.ts'
import type { Peer } from '../base/types.ts'
import { invalidOption } from '../base/validate.ts'
import { createPeer } from '../create.ts'
import { applyDefinitions } from '../gateway/definitions.ts'
import type { Gateway } from '../gateway/http/server.ts'
import { systemClock, systemRandom } from '../network/host/system.ts'
import { Chaos, faultyPeers } from './chaos/chaos.ts'
import { Dice, type Fault, faults } from './chaos/dice.ts'
import { secretIn } from './folder.ts'
import { Member } from './member.ts'
import { type DevOptions, planOf } from './options.ts'
import { variablesOf } from './plan.ts'
import { empty } from './reset.ts'

/** The running cluster of `startCluster()`. */
export interface DevCluster extends AsyncDisposable {
  /** The connection strings, such as `AMQP_URL`, and the variables that lead `grapevine` commands to the cluster. */
  readonly env: Readonly<Record<string, string>>
  /** Each peer, with the URL of each of its listeners, and the `HOST:PORT` of its HTTP API. */
  readonly members: readonly { peer: Peer; serves: Readonly<Record<string, string>>; api: string }[]
  /** One sentence for each part of the definitions that has no effect. */
  readonly warnings: readonly string[]
  /** Returns a link to the web console. The link works once, and with `anywhere: false` only over loopback. */
  link(options?: { anywhere?: boolean }): string
  /** Deletes everything that clients have created. Their connections stay open, except for MQTT's sessions. */
  reset(): Promise<void>
  /** Makes a fault strike on its next occasion. Throws `InvalidOption` without the option `chaos`. */
  inject(fault: Fault): void
  close(): Promise<void>
}

/** Resolves when all listeners accept clients. Rejects with `InvalidOption`, `ListenFailed` or `FolderInUse`. */
export async function startCluster(options: DevOptions = {}): Promise<DevCluster> {
  const cluster = new Cluster()
  try {
    await cluster.start(options)
    return cluster
  } catch (error) {
    await cluster.close()
    throw error
  }
}

const randomText = () => Buffer.from(systemRandom.bytes(24)).toString('hex')

class Cluster implements DevCluster {
  env: Record<string, string> = {}
  warnings: string[] = []
  readonly #members: Member[] = []
  #chaos: Chaos | undefined
  #temporary: string | undefined
  #definitions: unknown
  /** Resets and restarts run one at a time. */
  readonly #turns = new Serial()
  #closing: Promise<void> | undefined

  get members(): DevCluster['members'] {
    return this.#members.map(({ peer, serves, gateway }) => ({ peer, serves, api: (gateway as Gateway).address }))
  }

  async start(options: DevOptions): Promise<void> {
    const plan = planOf(options)
    const { peers = 1, strict, token = randomText(), chaos, seed = 1, onFault = () => {} } = options
    const dice = chaos && new Dice(seed, chaos, onFault)
    // A peer needs a disk to come back from the fault `kill`, and to count for the majority of a quorum queue.
    const needsDisk = dice !== undefined || peers > 1
    if (needsDisk && options.data === undefined) this.#temporary = await mkdtemp(join(tmpdir(), 'grapevine-'))
    const folder = options.data ?? this.#temporary
    // A secret of its own keeps the cluster apart from all other peers.
    const mesh = folder === undefined ? randomText() : await secretIn(folder, peers, randomText())
    const common = {
      mesh,
      strict,
      discover: false,
      allowPush: ['loopback', ...(options.allowPush ?? [])],
      expectPeers: peers,
      syncEveryMs: this.#temporary ? 60_000 : undefined,
    }
    const wrap = (peer: Peer) => (dice === undefined ? () => peer : faultyPeers(peer, dice))
    for (let index = 0; index < peers; index++) {
      const name = `peer-${index + 1}`
      const own = { ...common, name, data: folder === undefined ? null : join(folder, name) }
      const peer = await createPeer({ ...own, join: await this.#addresses() })
      this.#members.push(new Member(peer, { plan, index, token, options: own, wrap, routes: this.#routes }))
    }
    await this.#allConnected()
    this.#definitions = options.definitions
    this.warnings = await this.#define()
    if (strict && this.warnings.length > 0)
      throw invalidOption('strict', `refuses the definitions: ${this.warnings[0]}`)
    if ((await this.#members[0]?.peer.users.list())?.length)
      this.warnings.push('passwords and permissions are not checked: use `grapevine up` to test them')
    for (const member of this.#members) await member.listen()
    // The API opens last, so that `grapevine wait` returns only when all is ready.
    for (const member of this.#members) await member.openApi()
    const variables = variablesOf(this.#members.map(({ serves }) => serves))
    this.env = { ...variables, GRAPEVINE_API: this.members[0]?.api ?? '', GRAPEVINE_TOKEN: token }
    this.#chaos = dice && new Chaos({ dice, members: this.#members, restart: this.#restart })
  }

  // The cluster admits anybody, and a browser reaches a container from another address.
  readonly link = ({ anywhere = true } = {}): string => this.#members[0]?.gateway?.link({ anywhere }) ?? ''

  readonly reset = (): Promise<void> =>
    this.#inTurn(async () => {
      await empty((this.#members[0] as Member).peer)
      await this.#define()
    })

  readonly inject = (fault: Fault): void => {
    if (this.#chaos === undefined) throw invalidOption('chaos', 'is needed for faults: start with `--chaos manual`')
    if (!faults.includes(fault)) throw invalidOption('fault', `takes one of ${faults.join(', ')}`)
    this.#chaos.inject(fault)
  }

  readonly close = (): Promise<void> => {
    this.#closing ??= this.#close()
    return this.#closing
  };

  [Symbol.asyncDispose](): Promise<void> {
    return this.close()
  }

  async #define(): Promise<string[]> {
    const [{ peer }, definitions] = [this.#members[0] as Member, this.#definitions]
    const { imported } = definitions === undefined ? {} : await applyDefinitions({ peer, definitions })
    return (imported?.skipped ?? []).map(({ what, name, reason }) => `skipped ${what} ${name}: ${reason}`)
  }

  async #close(): Promise<void> {
    this.#chaos?.close()
    await this.#turns.idle
    try {
      await Promise.all(this.#members.map((member) => member.close()))
    } finally {
      if (this.#temporary !== undefined) await rm(this.#temporary, { recursive: true, force: true })
    }
  }

  readonly #routes = (app: FastifyInstance): void => {
    app.post('/v1/dev/reset', () => this.reset().then(() => ({})))
    app.post<{ Params: { fault: Fault } }>('/v1/dev/chaos/:fault', async ({ params }) => {
      this.inject(params.fault)
      return {}
    })
  }

  readonly #restart = (member: Member): Promise<void> =>
    this.#inTurn(async () => {
      await member.restart(await this.#addresses(member))
      await this.#allConnected()
    }).catch((error) => process.emitWarning(`a peer could not start again: ${error}`))

  #inTurn(act: () => Promise<void>): Promise<void> {
    if (this.#closing !== undefined) return Promise.reject(closedError())
    return this.#turns.run(act)
  }

  async #addresses(except?: Member): Promise<string[]> {
    const others = this.#members.filter((member) => member !== except)
    return (await Promise.all(others.map(({ peer }) => peer.status()))).flatMap(({ addresses }) => addresses)
  }

  async #allConnected(): Promise<void> {
    const end = systemClock.now() + limits.devMeetMs
    for (const { peer } of this.#members)
      while ((await peer.friends()).length < this.#members.length - 1) {
        if (systemClock.now() > end)
          throw new GrapevineError('ListenFailed', 'the peers cannot reach each other on loopback', { addresses: [] })
        await sleep(systemClock, 10)
      }
  }
}
