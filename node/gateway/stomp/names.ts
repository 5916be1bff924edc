/** Converts between STOMP's names for destinations, such as `/queue/orders`, and the destinations of JMS. */
import { limits } from '../../base/limits.ts'
import { type Destination, type DestinationKind, destinationOf, textOf } from '../jms/destination.ts'
import { JmsError } from '../jms/errors.ts'
import type { JmsClient } from '../jms/types.ts'
import { needsDialect } from '../kit/dialect.ts'

const prefixes: Readonly<Record<DestinationKind, string>> = {
  queue: '/queue/',
  topic: '/topic/',
  'temp-queue': '/remote-temp-queue/',
  'temp-topic': '/remote-temp-topic/',
}
const kinds = Object.keys(prefixes) as DestinationKind[]
/** A name of this form is private to its connection, which creates the destination by using the name. */
const own = /^\/(temp-queue|temp-topic)\//

export class Names {
  readonly #jms: JmsClient
  readonly #temporaries = new Map<string, Destination>()
  readonly #ownNames = new Map<string, string>()

  constructor(jms: JmsClient) {
    this.#jms = jms
  }

  /** Creates the temporary destinations that the texts name for the first time. Returns undefined if there are none. */
  prepare(...texts: (string | undefined)[]): Promise<void> | undefined {
    if (!texts.some((text) => text?.includes('/temp-'))) return undefined
    const names = texts.flatMap((text) => partsIn(text ?? ''))
    const missing = names.filter((name) => own.test(name) && !this.#temporaries.has(name))
    return missing.length === 0 ? undefined : this.#create(new Set(missing))
  }

  /** Call `prepare` first. As in ActiveMQ, a name without a prefix is a queue. */
  destinationOf(text: string): Destination {
    const form = /^\/(?:exchange|amq\/queue|reply-queue)\//.exec(text)?.[0]
    if (form !== undefined && !this.#jms.unmet.tolerate('STOMP', `destination ${form}`, needsDialect))
      throw new JmsError('invalid-destination', `${form} is one of RabbitMQ's destinations. ${needsDialect}`)
    const parts = partsIn(text).map((part) => this.#known(part) ?? destinationOf(part))
    const [first] = parts as [Destination]
    return parts.length === 1 ? first : { kind: first.kind, name: parts.map(textOf).join(',') }
  }

  /** Returns undefined if the text has no prefix, because applications put all sorts of text into `reply-to`. */
  replyDestinationOf(text: string): Destination | undefined {
    return this.#known(text.trim())
  }

  nameOf(destination: Destination): string {
    const own = this.#ownNames.size === 0 ? undefined : this.#ownNames.get(textOf(destination))
    return own ?? prefixes[destination.kind] + destination.name
  }

  #known(text: string): Destination | undefined {
    const kind = kinds.find((each) => text.startsWith(prefixes[each]))
    return kind === undefined ? this.#temporaries.get(text) : { kind, name: text.slice(prefixes[kind].length) }
  }

  async #create(names: Iterable<string>): Promise<void> {
    for (const name of names) {
      if (name.length > limits.stompIdCharsMax) throw new JmsError('invalid-destination', 'the name is too long')
      const destination = await this.#jms.createTemporary(name.startsWith('/temp-queue/') ? 'temp-queue' : 'temp-topic')
      this.#temporaries.set(name, destination)
      this.#ownNames.set(textOf(destination), name)
    }
  }
}

function partsIn(text: string): string[] {
  return text.split(',').map((part) => part.trim())
}
