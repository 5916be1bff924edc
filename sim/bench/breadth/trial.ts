/** Times the features of one trial. No rate is returned unless every message has arrived. */
import { randomBytes } from 'node:crypto'
import type { Client, Echo, Lane, Respond, Send, Stop } from './client.ts'
import { echoThrough } from './echo.ts'
import { Ledger } from './ledger.ts'
import type { Feature, Shape, Trial } from './plan.ts'

/** Operations per second. */
export type Rates = Partial<Record<Feature, number>>

export interface Timing {
  cellMs: number
  /** Called before each step, so that a hang can be located. */
  onStep(step: string): void
}

interface Filled {
  name: string
  ledger: Ledger
  send: Send
}

const inFlight = 100
/** Sending ends early at this size, because the receiver keeps all bodies for the check. */
const backlogBytesMax = 2 ** 28

const newName = () => `b${randomBytes(4).toString('hex')}`

export function runTrial(client: Client, { kind, work, shape }: Trial, timing: Timing): Promise<Rates> {
  if (kind === 'responder') return timeRequests(client.responder as Respond, shape, timing)
  const lane = client[kind] as Lane
  if (work === 'request')
    return timeRequests((name) => echoThrough(lane, name, Math.max(...shape.sizes)), shape, timing)
  return (work === 'declare' ? timeDeclaring : timePassing)(lane, shape, timing)
}

/** Keeps `width` calls of `act` running for `ms`, and waits for the last. Each of them runs at least once. */
async function rateOf(
  act: (turn: number) => Promise<unknown>,
  ms: number,
  width = 1,
  turnsMax = Infinity,
): Promise<number> {
  const began = performance.now()
  let turns = 0
  const repeat = async () => {
    do await act(turns++)
    while (performance.now() - began < ms && turns < turnsMax)
  }
  await Promise.all(Array.from({ length: width }, repeat))
  return (1_000 * turns) / (performance.now() - began)
}

function objectAt(lane: Lane, name: string, { sizes }: Shape): Filled {
  return { name, ledger: new Ledger(name, sizes), send: lane.sender(name, Math.max(...sizes)) }
}

const sendTo = ({ send, ledger }: Filled) => send(ledger.next())

/** Includes the first message, because some interfaces create the object only then. */
async function timeDeclaring(lane: Lane, shape: Shape, { cellMs, onStep }: Timing): Promise<Rates> {
  const objects: Filled[] = []
  onStep('declare')
  const declare = await rateOf(async () => {
    const name = newName()
    await lane.declare(name)
    const object = objectAt(lane, name, shape)
    objects.push(object)
    await sendTo(object)
  }, cellMs)
  onStep('receive')
  await drain(lane, objects)
  return { declare }
}

async function timePassing(lane: Lane, shape: Shape, { cellMs, onStep }: Timing): Promise<Rates> {
  const { burst, prepare = lane.declare } = lane
  onStep('prepare')
  const names = Array.from({ length: shape.objects }, newName)
  for (const name of names) await prepare(name)
  const objects = names.map((name) => objectAt(lane, name, shape))
  if (burst === undefined) await Promise.all(objects.map(sendTo))

  const meanBytes = shape.sizes.reduce((sum, size) => sum + size) / shape.sizes.length
  const width = burst ? Math.min(burst.messages, Math.floor(burst.bytes / meanBytes)) : inFlight
  const sendInRuns = (run: number) => (turn: number) =>
    sendTo(objects[Math.floor(turn / run) % objects.length] as Filled)
  const turnsMax = backlogBytesMax / meanBytes / 2
  onStep('send-one')
  const one = await rateOf(sendInRuns(1), cellMs, 1, turnsMax)
  onStep('send-many')
  const many = await rateOf(sendInRuns(burst ? width : 1), cellMs, width, turnsMax)
  onStep('receive')
  return { 'send-one': one, 'send-many': many, receive: await drain(lane, objects) }
}

/** Receives and checks all messages. Returns their rate, from the consumers' start to the last acknowledgement. */
async function drain(lane: Lane, objects: readonly Filled[]): Promise<number> {
  const filled = objects.filter(({ ledger }) => ledger.count > 0)
  const stops: Promise<Stop>[] = []
  const began = performance.now()
  const received = await Promise.all(filled.map((object) => receive(lane, object, stops)))
  const ms = performance.now() - began
  await Promise.all(stops.map(async (stop) => (await stop)()))
  for (const [at, { ledger }] of filled.entries()) ledger.check(received[at] as string[])
  return (1_000 * received.reduce((sum, { length }) => sum + length, 0)) / ms
}

function receive(lane: Lane, { name, ledger: { count } }: Filled, stops: Promise<Stop>[]): Promise<string[]> {
  const bodies: string[] = []
  const { promise, resolve, reject } = Promise.withResolvers<string[]>()
  let ackedCount = 0
  const onAcked = () => {
    if (++ackedCount === count) resolve(bodies)
  }
  const take = (body: string, acked?: Promise<unknown>) => {
    bodies.push(body)
    if (acked === undefined) onAcked()
    else acked.then(onAcked, reject)
  }
  const started = lane.consume(name, { count, take, fail: reject })
  started.catch(reject)
  stops.push(started)
  return promise
}

async function timeRequests(respond: Respond, { sizes }: Shape, { cellMs, onStep }: Timing): Promise<Rates> {
  onStep('prepare')
  const name = newName()
  const echo: Echo = await respond(name)
  const ledger = new Ledger(name, sizes)
  const replies: string[] = []
  const ask = async () => replies.push(await echo.request(ledger.next()))
  try {
    // The first request waits for the consumers to start.
    await ask()
    onStep('request')
    const request = await rateOf(ask, cellMs)
    ledger.check(replies)
    return { request }
  } finally {
    await echo.stop()
  }
}
