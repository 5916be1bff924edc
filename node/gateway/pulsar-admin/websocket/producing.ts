/** The producer behind a WebSocket. It answers each message with the message's id or with an error. */
import { z } from 'zod'
import { raceSignal, within } from '../../../base/async.ts'
import { countedJsonOf } from '../../../base/wire/json.ts'
import { murmur3 } from '../../../broker/logs.ts'
import { type Endpoint, type Line, parametersIn } from './endpoint.ts'
import { encodeId, type WebId } from './ids.ts'
import { type Outgoing, Sender } from './sender.ts'

const text = z.union([z.string(), z.number(), z.boolean()]).transform(String)
const message = z.object({
  context: text.nullish(),
  key: text.nullish(),
  properties: z.record(z.string(), text).nullish(),
  payload: z.unknown().optional(),
  eventTime: z.string().nullish(),
  deliverAt: z.int().nullish(),
  deliverAfterMs: z.int().nullish(),
})
/** Pulsar's numbers for the errors of the WebSocket API. */
const errors = { json: 3, payload: 7, unknown: 8 } as const

export class Producing implements Endpoint {
  readonly #line: Line
  readonly #sender: Sender
  /** 0 means no timeout. */
  readonly #timeoutMs: number

  constructor(line: Line) {
    const { producerName, initialSequenceId, hashingScheme, messageRoutingMode, sendTimeoutMillis } = parametersIn(line)
    const hash = hashingScheme === 'Murmur3_32Hash' ? (key: string) => murmur3(Buffer.from(key)) : javaHashOf
    const step = messageRoutingMode === 'RoundRobinPartition' ? 1 : 0
    let turn = Number.parseInt(line.session.broker.randomId().slice(0, 6), 16)
    const route = (key: string | undefined) => {
      if (key !== undefined) return hash(key) & 0x7fff_ffff
      turn += step
      return turn
    }
    this.#line = line
    this.#timeoutMs = sendTimeoutMillis ?? 0
    this.#sender = new Sender(line, { topic: line.topic, name: producerName, sequenceId: initialSequenceId, route })
  }

  open(): Promise<void> {
    return this.#sender.open()
  }

  onRoom(): void {}

  onText(text: string): void {
    const given = message.safeParse(countedJsonOf(text)).data
    const respond = (outcome: object) =>
      this.#line.reply({ ...outcome, context: given?.context ?? undefined, errorCode: 0, schemaVersion: 0 })
    const onError = (code: number, errorMsg: string) => respond({ result: `send-error:${code}`, errorMsg })
    const payload = given?.payload
    if (given === undefined) onError(errors.json, 'The message is not a JSON object with the expected fields')
    else if (!isBase64(payload)) onError(errors.payload, 'The payload must be a text in base64')
    else if (given.eventTime && Number.isNaN(Date.parse(given.eventTime)))
      onError(errors.payload, 'The event time must be an ISO 8601 time')
    else
      this.#send(given, Buffer.from(payload, 'base64')).then(
        (id) => respond({ result: 'ok', messageId: encodeId(id) }),
        (error) => onError(errors.unknown, error.message),
      )
  }

  renew(): void {
    this.#sender.renew().catch(this.#line.fail)
  }

  close(): Promise<void> {
    return this.#sender.close()
  }

  #send(given: z.infer<typeof message>, payload: Buffer): Promise<WebId> {
    const { clock } = this.#line.session.client
    const sending = this.#sender.send(metadataOf(given, clock.now()), payload)
    return this.#timeoutMs === 0 ? sending : within(clock, this.#timeoutMs, (signal) => raceSignal(sending, signal))
  }
}

function metadataOf(given: z.infer<typeof message>, now: number): Outgoing {
  const { key, properties, eventTime, deliverAt, deliverAfterMs } = given
  return {
    key: key ?? undefined,
    properties: Object.entries(properties ?? {}).map(([key, value]) => ({ key, value })),
    eventTime: eventTime ? Date.parse(eventTime) : undefined,
    deliverAt: deliverAfterMs ? now + deliverAfterMs : deliverAt || undefined,
  }
}

function isBase64(value: unknown): value is string {
  return typeof value === 'string' && !/[^A-Za-z0-9+/]/.test(value.replace(/={1,2}$/, ''))
}

/** Java's `String.hashCode`, which Pulsar's Java client uses by default. */
export function javaHashOf(key: string): number {
  let hash = 0
  for (let at = 0; at < key.length; at++) hash = (Math.imul(hash, 31) + key.charCodeAt(at)) | 0
  return hash
}
