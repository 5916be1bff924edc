/** What every protocol must do. `Adapter` says how a client of it does the usual things. */
import { existsSync, readdirSync, readlinkSync } from 'node:fs'
import { setTimeout as sleep } from 'node:timers/promises'
import * as assert from 'uvu/assert'
import { Neighbourhood, type PeerProcess } from '../helper/process.ts'
import { type Suite, sizes, type TestTools } from '../helper/suite.ts'
import { until } from '../helper/until.ts'
import { Line } from './line.ts'

export interface Adapter {
  name: string
  /** Options of `grapevine up` that serve the protocol on a free port. */
  up: string[]
  /** `HOST:PORT` of the protocol. */
  addressOf(peer: PeerProcess): string
  /** `credit`: how many messages a peer that pushes them may send before any is settled. */
  connect(address: string, peer: PeerProcess, credit: number): Promise<Client>
  /** Opens a connection of its own, asks for something small, and closes it. */
  visit(address: string, peer: PeerProcess): Promise<void>
  /** What a lost connection had received comes back at once, and not after the visibility timeout. */
  holdsByConnection: boolean
  /** Set if the protocol counts only refusals as attempts, and not the loss of a connection. */
  countsOnlyRefusals?: true
  /** The share of kills and connections, to save time. Default 1. */
  effort?: number
}

export interface Client {
  /** Makes a queue. `maxReceives`: then a message goes to the queue `dead`, which exists. */
  createQueue(name: string, options: { visibilityMs: number; maxReceives?: number; dead?: string }): Promise<void>
  /** Resolves when the peer has accepted it. */
  send(queue: string, body: string): Promise<void>
  /** Waits so long for a message. */
  receive(queue: string, waitMs: number): Promise<Received | undefined>
  /** Ends all connections in order. */
  close(): void | Promise<void>
}

export interface Received {
  body: string
  /** 1 for the first delivery. */
  attempt: number
  acknowledge(): Promise<void>
  /** Gives it back for the next attempt, now. */
  refuse(): Promise<void>
}

/** CI has the short runs under load for these protocols. A release has them for the others. */
const loadedInCi = ['amqp', 'sqs']
const visitsShort = 200
const patient = { deadlineMs: 240_000 }
/** Collects garbage on a signal, so that memory can be compared. */
const collecting = ['--expose-gc', '--import', 'data:text/javascript,process.on("SIGUSR2",()=>gc())']

export function acceptProtocol(test: Suite, adapter: Adapter): void {
  const { effort = 1 } = adapter
  const start = async (tools: TestTools) => {
    const here = new Neighbourhood(tools)
    const up = () => here.up('peer', ['--no-discovery', ...adapter.up], { node: collecting })
    const peer = await up()
    const lineTo = () => Line.to(adapter.addressOf(peer), tools.use)
    const connect = async (line?: Line, credit = 1) => {
      const client = await adapter.connect(line?.address ?? adapter.addressOf(peer), peer, credit)
      tools.use(() => client.close())
      return client
    }
    return { up, peer, lineTo, connect }
  }

  test(
    `${adapter.name}: a message is sent, received, refused, and received again until it is acknowledged or dead`,
    async (tools) => {
      const { connect } = await start(tools)
      const [sender, receiver] = [await connect(), await connect()]
      await sender.createQueue('lost', { visibilityMs: 60_000 })
      await sender.createQueue('jobs', { visibilityMs: 60_000, maxReceives: 2, dead: 'lost' })
      const bodies = ['one', 'two', 'ünï <&> "cödé"\n']
      for (const body of bodies) await sender.send('jobs', body)
      const seen: string[] = []
      for (const _ of bodies) {
        const message = await received(receiver, 'jobs')
        assert.is(message.attempt, 1)
        seen.push(message.body)
        if (message.body !== 'two') await message.acknowledge()
        else await message.refuse()
      }
      assert.equal(seen.sort(), [...bodies].sort())
      const again = await received(receiver, 'jobs')
      assert.equal([again.body, again.attempt], ['two', 2])
      await again.refuse()
      const dead = await received(receiver, 'lost')
      assert.is(dead.body, 'two')
      await dead.acknowledge()
      for (const queue of ['jobs', 'lost']) assert.is(await receiver.receive(queue, 500), undefined)
    },
    patient,
  )

  test(
    `${adapter.name}: what a lost connection had comes again, and what its client never saw is no attempt`,
    async (tools) => {
      const { connect, lineTo } = await start(tools)
      const sender = await connect()
      const visibilityMs = adapter.holdsByConnection ? 60_000 : 3_000
      await sender.createQueue('jobs', { visibilityMs })
      const line = await lineTo()
      const lost = await connect(line)
      await sender.send('jobs', 'one')
      assert.is((await received(lost, 'jobs')).attempt, 1)
      // The client may still have to tell the peer that it took the message.
      await sleep(100)
      line.cut()
      await lost.close()
      const one = await received(sender, 'jobs')
      assert.equal([one.body, one.attempt], ['one', adapter.countsOnlyRefusals ? 1 : 2])
      await one.acknowledge()

      await sender.close()
      const waiting = await connect(line)
      const never = waiting.receive('jobs', 10_000).catch(() => undefined)
      await sleep(500)
      line.cut()
      await waiting.close()
      const other = await connect()
      await other.send('jobs', 'two')
      const two = await received(other, 'jobs')
      assert.equal([two.body, two.attempt], ['two', 1])
      await two.acknowledge()
      await never
    },
    patient,
  )

  const underLoad = loadedInCi.includes(adapter.name) ? test : test.release

  for (const [part, kills] of sizes(underLoad, 1, 10 * effort))
    part(
      `${adapter.name}: when the peer is killed (kills: ${kills}), each accepted message is handled, and twice only what was in flight`,
      async (tools) => {
        const { up, peer, connect, lineTo } = await start(tools)
        const line = await lineTo()
        const queues = await connect()
        const visibilityMs = 5_000
        await queues.createQueue('jobs', { visibilityMs })
        const accepted = new Set<string>()
        const handled = new Map<string, number>()
        /** Handled, and the peer did not confirm that in time. */
        const unsure = new Set<string>()
        let [isSending, isReceiving, last] = [true, true, 0]
        const send = async (client: Client) => {
          while (isSending) {
            const body = `${last++}`
            await client.send('jobs', body).then(
              () => accepted.add(body),
              () => sleep(100),
            )
            await sleep(10)
          }
        }
        const receive = async (client: Client) => {
          while (isReceiving) {
            const message = await client.receive('jobs', 1_000).catch(() => sleep(100, undefined))
            if (message === undefined) continue
            handled.set(message.body, (handled.get(message.body) ?? 0) + 1)
            const begun = performance.now()
            await message.acknowledge().catch(() => unsure.add(message.body))
            if (performance.now() - begun > visibilityMs / 2) unsure.add(message.body)
          }
        }
        const clients = await Promise.all(Array.from({ length: 6 }, () => connect(line)))
        const senders = clients.slice(0, 2).map(send)
        const receivers = clients.slice(2).map(receive)
        let running = peer
        for (let kill = 0; kill < kills; kill++) {
          const before = accepted.size
          await until(() => accepted.size > before + 20, 60_000, 'messages flow')
          await running.kill()
          running = await up()
          line.target = adapter.addressOf(running)
        }
        isSending = false
        await Promise.all(senders)
        const missing = () => [...accepted].filter((body) => !handled.has(body))
        await until(() => missing().length === 0, 60_000, 'all are handled').catch(() => assert.equal(missing(), []))
        isReceiving = false
        await Promise.all(receivers)
        const twice = [...handled].filter(([body, times]) => times > 1 && !unsure.has(body))
        assert.equal(twice, [], 'handled twice, and acknowledged the first time')
      },
      patient,
    )

  test(
    `${adapter.name}: clients that do not read delay nobody else, and the peer keeps little for them`,
    async (tools) => {
      const { peer, connect, lineTo } = await start(tools)
      const quick = await connect()
      for (const queue of ['large', 'small']) await quick.createQueue(queue, { visibilityMs: 60_000 })
      const [count, credit, size] = [3, 5, 900_000]
      const body = 'x'.repeat(size)
      // Fills the caches of the peer.
      for (let i = 0; i < 40; i++) await quick.send('large', body)
      for (let i = 0; i < 40; i++) await (await received(quick, 'large')).acknowledge()
      const line = await lineTo()
      const slow = await Promise.all(Array.from({ length: count }, () => connect(line, credit)))
      const waiting = slow.map((client) => client.receive('large', 20_000))
      await sleep(500)
      line.stop()
      const before = await memoryOf(peer)
      for (let i = 0; i < 60; i++) await quick.send('large', body)
      // The line of the slow clients stays stopped, so a peer that waited for them would never finish this loop.
      for (let i = 0; i < 50; i++) {
        await quick.send('small', `${i}`)
        await (await received(quick, 'small')).acknowledge()
      }
      const isSmall = async () => (await memoryOf(peer)).usedBytes < before.usedBytes + 2 * count * credit * size
      // Caches and freed buffers go within seconds.
      await until(isSmall, 60_000, 'the peer keeps no more than the clients may have')
      line.resume()
      for (const [at, client] of slow.entries())
        await ((await waiting[at]) ?? (await received(client, 'large'))).acknowledge()
    },
    patient,
  )

  for (const [part, visits] of sizes(underLoad, visitsShort, 10_000 * effort))
    part(
      `${adapter.name}: ${visits} connections that were opened and closed leave nothing behind`,
      async (tools) => {
        const { peer, connect } = await start(tools)
        const address = adapter.addressOf(peer)
        await (await connect()).createQueue('jobs', { visibilityMs: 60_000 })
        const visit = async (count: number) => {
          let left = count
          const visitor = async () => {
            while (left-- > 0) await adapter.visit(address, peer)
          }
          await Promise.all(Array.from({ length: 20 }, visitor))
        }
        await visit(visits / 5)
        await sleep(1_000)
        const before = await memoryOf(peer)
        await visit((visits * 4) / 5)
        // Fails if a connection leaves 1 KB. The noise of the heap hides that in a short run, which counts only sockets.
        let after = before
        const isClean = async () => {
          after = await memoryOf(peer)
          const { files, usedBytes } = after
          return files <= before.files + 2 && (visits === visitsShort || usedBytes < before.usedBytes + visits * 800)
        }
        await until(isClean, 20_000, 'sockets and memory are free again').catch((error) => {
          throw new Error(`${error.message}: ${JSON.stringify({ before, after })}`)
        })
        for (const { connections, clients } of (await peer.status()).serves ?? [])
          assert.ok(connections <= 2 && clients.length <= 3, `${connections} connections, ${clients.length} clients`)
      },
      patient,
    )
}

async function received(client: Client, queue: string): Promise<Received> {
  const message = await client.receive(queue, 20_000)
  assert.ok(message, `nothing came from ${queue}`)
  return message as Received
}

interface Memory {
  usedBytes: number
  files: number
}

async function memoryOf(peer: PeerProcess): Promise<Memory> {
  process.kill(peer.pid, 'SIGUSR2')
  const metrics = await peer.client.metrics()
  const metric = (name: string) => Number(new RegExp(`^${name} (.*)$`, 'm').exec(metrics)?.[1])
  // V8 goes on compiling for minutes on a loaded machine, which adds a megabyte that no client holds.
  const code = ['code', 'trusted'].map((space) => metric(`nodejs_heap_space_size_used_bytes{space="${space}"}`))
  return {
    usedBytes: metric('nodejs_heap_size_used_bytes') - code[0] - code[1] + metric('nodejs_external_memory_bytes'),
    files: metric('process_open_fds') - segmentsOf(peer),
  }
}

/** The store keeps a bounded cache of open segment files, which grows with the log and not with the connections. */
function segmentsOf({ pid }: PeerProcess): number {
  const folder = `/proc/${pid}/fd`
  const isSegment = (fd: string) => {
    try {
      return readlinkSync(`${folder}/${fd}`).endsWith('.seg')
    } catch (error) {
      if ((error as NodeJS.ErrnoException).code === 'ENOENT') return false
      throw error
    }
  }
  return existsSync(folder) ? readdirSync(folder).filter(isSegment).length : 0
}
