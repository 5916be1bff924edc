import { type Command, Option } from 'commander'
import { GrapevineError, type Message, type Subscription } from '../../node/index.ts'
import { confirmationsFor, findsOthers, type Opened, openPeer, type PlaceOptions } from '../connect/open.ts'
import { IdleTimer } from '../consume/idle-timer.ts'
import { argumentOf } from '../input/text.ts'
import { count } from '../options/argument.ts'
import { addPlaceOptions } from '../options/shared-options.ts'
import { isBrokenPipe, newline, note, stdoutClosed, tell, tellIfUnexpected, write } from '../output.ts'
import { Decoder } from '../print/decode.ts'
import { jsonLine } from '../print/json-line.ts'
import { warnOfLog } from '../print/other-kind.ts'
import { stopSignal } from '../process/stop.ts'
import { after } from '../process/timer.ts'
import { addPrintOptions, addReadOptions, type PrintOptions, type ReadOptions } from '../sub/options.ts'
import { findTail, lastOf } from '../sub/tail.ts'

interface SubOptions extends PlaceOptions, ReadOptions, PrintOptions {
  offset?: number
  name?: string
  key?: string
}

export function addSub(program: Command): void {
  const command = program
    .command('sub')
    .description('Subscribe to topics and print their records, one value per line.')
    .argument('<topics...>', "topics, or patterns such as 'orders.*'")
  addReadOptions(command, 'topic')
    .addOption(
      new Option(
        '--offset <n>',
        'start at this offset, as printed by --json. An offset is valid only on the peer that reported it',
      )
        .argParser(count)
        .conflicts('from'),
    )
    .option('--key <key>', 'print only records with this key', argumentOf)
    .option(
      '--name <name>',
      'use a durable subscription with this name, which resumes after the last record that it printed',
    )
  addPlaceOptions(addPrintOptions(command)).action(sub)
}

async function sub(given: string[], options: SubOptions): Promise<void> {
  const topics = [...new Set(given)]
  if (options.offset !== undefined && topics.length > 1) {
    const sentence = '--offset is for one topic only, because each topic has its own offsets'
    throw new GrapevineError('InvalidOption', sentence, { option: 'offset' })
  }
  const { count = Number.POSITIVE_INFINITY, timeout } = options
  const [stop, closed, late, over] = [stopSignal(), stdoutClosed(), new AbortController(), new AbortController()]
  const cancel = timeout === undefined ? () => {} : after(timeout, () => late.abort())
  const idleTimer = new IdleTimer(options.idle)
  const signal = AbortSignal.any([stop, closed, late.signal, over.signal, idleTimer.signal])
  const opened = await openPeer(options, signal)
  const printer = new Printer(options, new Decoder(opened.peer, options.raw === true || options.format !== undefined))
  try {
    // A temporary peer in memory has no records until it connects to another peer.
    await confirmationsFor(opened, undefined, signal).catch((error) => {
      if (signal.aborted) return
      if (opened.isAlone) throw error
      note(`${error.message}. Still looking for a peer`)
    })
    idleTimer.begin()
    const read = async (topic: string) => {
      tellAlone(opened, topic, signal).catch(tellIfUnexpected)
      warnOfLog(opened.peer, topic, 'log read', options.namespace).catch(tellIfUnexpected)
      const batches = await subscribe(opened, topic, options, signal)
      for await (const batch of batches) {
        await idleTimer.while(() => printer.print(batch))
        if (!printer.isDone) continue
        over.abort()
        break
      }
    }
    // If one subscription fails, the other subscriptions end too.
    const reading = topics.map(read)
    await Promise.all(reading).catch(async (error) => {
      over.abort()
      await Promise.allSettled(reading)
      throw error
    })
    await printer.acked()
  } catch (error) {
    if (!isBrokenPipe(error)) throw error
  } finally {
    idleTimer.end()
    cancel()
    await opened.end()
  }
  if (closed.aborted || printer.printed >= count || options.count === undefined) return
  tell(`stopped after ${printer.printed} of ${count} records`)
  process.exitCode = 1
}

async function subscribe(
  { peer }: Opened,
  name: string,
  options: SubOptions,
  signal: AbortSignal,
): Promise<AsyncIterable<Message<Uint8Array>[]>> {
  const { from, offset, last, key } = options
  const topic = peer.topic<Uint8Array>(name, { codec: 'bytes' })
  const tail = last === undefined ? undefined : await findTail(peer, name, last, key !== undefined)
  const start = tail?.options ?? { from: offset ?? from, name: options.name }
  const subscription: Subscription<Uint8Array> = topic.subscribe({ ...start, where: options.where, signal })
  subscription.ready.then(
    () => note(`subscribed to ${name}`),
    // Reading the batches throws the same error.
    () => {},
  )
  if (key === undefined && last === undefined) return subscription.batches()
  const isWanted = (message: Message<Uint8Array>) => key === undefined || message.key === key
  if (last === undefined) return only(isWanted, subscription.batches())
  return only(isWanted, lastOf(subscription.batches(), last, { end: tail?.end, isWanted }))
}

/** Filters the batches. Dropped records are acknowledged, so that a durable subscription does not redeliver them. */
async function* only(
  isWanted: (message: Message<Uint8Array>) => boolean,
  batches: AsyncIterable<Message<Uint8Array>[]>,
): AsyncGenerator<Message<Uint8Array>[]> {
  for await (const batch of batches) {
    for (const message of batch) if (!isWanted(message)) message.ack().catch(tellIfUnexpected)
    yield batch.filter(isWanted)
  }
}

async function tellAlone(opened: Opened, topic: string, signal: AbortSignal): Promise<void> {
  // A pattern may match topics that do not exist yet.
  if (opened.kind !== 'folder' || /[*#]/.test(topic) || (await findsOthers(opened, signal)) || signal.aborted) return
  const known = (await opened.peer.topics()).find(({ name }) => name === topic)
  if (known?.records) return
  note(
    `no other peer was found, and this data directory has no records of ${topic}: start a peer with \`grapevine up\`, or give a peer's address with --join`,
  )
}

/** Writes one batch at a time, and acknowledges records after writing them. */
class Printer {
  readonly #options: SubOptions
  readonly #decoder: Decoder
  readonly #acks = new Set<Promise<unknown>>()
  #failure: unknown
  printed = 0

  constructor(options: SubOptions, decoder: Decoder) {
    this.#options = options
    this.#decoder = decoder
  }

  get isDone(): boolean {
    return this.printed >= (this.#options.count ?? Number.POSITIVE_INFINITY) || this.#failure !== undefined
  }

  async print(batch: Message<Uint8Array>[]): Promise<void> {
    const messages = batch.slice(0, (this.#options.count ?? Number.POSITIVE_INFINITY) - this.printed)
    if (messages.length === 0) return
    // Counted before the write, since other topics may print meanwhile.
    this.printed += messages.length
    await write(this.#shown(messages, await this.#decoder.valuesOf(messages, ({ topic }) => topic)))
    if (this.#options.name === undefined) return
    const ack: Promise<unknown> = Promise.all(messages.map((message) => message.ack()))
      .catch((error) => {
        this.#failure ??= error
      })
      .finally(() => this.#acks.delete(ack))
    this.#acks.add(ack)
  }

  #shown(messages: Message<Uint8Array>[], values: Uint8Array[]): string | Uint8Array {
    const { json, format } = this.#options
    if (json) return messages.map((message, at) => jsonLine(message, {}, values[at])).join('')
    return Buffer.concat(
      format ? messages.map((message) => format(message)) : values.flatMap((value) => [value, newline]),
    )
  }

  /** Rejects with the first acknowledgement that failed. */
  async acked(): Promise<void> {
    await Promise.all(this.#acks)
    if (this.#failure !== undefined) throw this.#failure
  }
}
