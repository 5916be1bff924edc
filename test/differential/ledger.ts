/** The messages of one run, and the promises that hold for each delivery on any broker. */
import { isDeepStrictEqual } from 'node:util'
import { Rng } from '../../sim/world/random.ts'

const noise = Buffer.from(new Rng('bodies').bytes(2 ** 20 + 1_000))

export class Ledger {
  /** Broken promises, in words. */
  readonly faults = new Set<string>()
  /** What was published, by the id of the message. */
  readonly #sent = []
  /** `held`, `returned`, `rejected` or `done`, by queue and id. */
  readonly #states = new Map<string, string>()

  /** Returns the body of a new message. */
  add({ size, properties }, exchange: string, key: string): Buffer {
    const id = this.#sent.push({ size, properties, exchange, key }) - 1
    return bodyOf(id, size)
  }

  /** Returns the id of the message, and how it has died if it is a dead letter. */
  onDelivery(queue: string, { content, fields, properties }) {
    const id = content.readUInt32BE()
    const sent = this.#sent[id]
    const [death] = properties.headers?.['x-death'] ?? []
    const delivery = { id, queue: `${queue}${death ? ` from ${death.queue}` : ''}`, death }
    const state = this.#states.get(keyOf(delivery))
    const [exchange, key] = death ? [death.exchange, death['routing-keys'][0]] : [fields.exchange, fields.routingKey]
    const promises = {
      'has another body': content.equals(bodyOf(id, sent.size)),
      'has other properties': isDeepStrictEqual(ownOf(properties), ownOf(sent.properties)),
      'names another exchange or routing key': exchange === sent.exchange && key === sent.key,
      'came twice': state === undefined || state === 'returned',
      'is wrongly marked as redelivered or new': fields.redelivered === (state !== undefined),
      'is a dead letter that nobody rejected':
        death?.reason !== 'rejected' || this.#states.get(keyOf({ id, queue: death.queue })) === 'rejected',
    }
    for (const [fault, isKept] of Object.entries(promises))
      if (!isKept) this.faults.add(`a message of ${queue} ${fault}`)
    this.set(delivery, 'held')
    return delivery
  }

  set(delivery, state: string): void {
    this.#states.set(keyOf(delivery), state)
  }

  /** The ids of all messages that were delivered from the queue. */
  seenIn(queue: string): number[] {
    return [...this.#sent.keys()].filter((id) => this.#states.has(keyOf({ id, queue })))
  }
}

const keyOf = ({ id, queue }) => `${queue} ${id}`

function bodyOf(id: number, size: number): Buffer {
  const body = Buffer.from(noise.subarray(id % 1_000, (id % 1_000) + size))
  body.writeUInt32BE(id)
  return body
}

/** Without the headers that a broker adds. */
function ownOf({ headers = {}, ...others }) {
  const own = Object.entries(headers).filter(([name]) => !name.startsWith('x-'))
  return JSON.parse(JSON.stringify({ ...others, headers: Object.fromEntries(own) }))
}

/** `1-3 7 5` for the ids 1, 2, 3, 7 and 5. */
export function rangesOf(ids: readonly number[]): string {
  const ranges = []
  for (const id of ids)
    if (ranges.at(-1)?.[1] === id - 1) ranges.at(-1)[1] = id
    else ranges.push([id, id])
  return ranges.map(([first, last]) => (first === last ? first : `${first}-${last}`)).join(' ')
}
