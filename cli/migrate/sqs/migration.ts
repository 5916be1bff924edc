/** Moves queues and messages between SQS and Grapevine. See docs/protocols/sqs.md. */
import { inParallel, singleFlight } from '../../../node/base/async.ts'
import type { OpenMigration, Plan, Setting } from '../migration.ts'
import { QueueMigration } from '../queues/migration.ts'
import type { QueueSystem, Survey } from '../queues/system.ts'
import { Endpoint } from './endpoint.ts'
import { SqsQueue } from './queue.ts'
import { differencesOf, policiesOf, type Settings, settingsOf } from './settings.ts'

const callsAtOnce = 8
const fewReceives = 3
const pollersMs = 1_000

export const open: OpenMigration = async (setting) => new QueueMigration(new Sqs(setting), setting)

interface Known {
  readonly queue: SqsQueue
  readonly wanted: Settings
  /** Undefined if the destination lacks the queue. */
  found: Settings | undefined
}

class Sqs implements QueueSystem {
  readonly #setting: Setting
  readonly #source: Endpoint
  readonly #destination: Endpoint
  /** Amazon charges for each request, so a queue's settings are read once. */
  readonly #known = new Map<string, Known>()
  #polled = { at: 0, names: new Set<string>() }

  constructor(setting: Setting) {
    this.#setting = setting
    this.#source = new Endpoint(setting.source)
    this.#destination = new Endpoint(setting.destination)
  }

  async survey(): Promise<Survey> {
    await Promise.all([this.#source.list(), this.#destination.list()])
    for (const name of this.#known.keys()) if (!this.#source.urls.has(name)) this.#known.delete(name)
    const chosen = [...this.#source.urls.keys()].filter((name) => this.#setting.isChosen(name)).sort()
    await inParallel(chosen, callsAtOnce, (name) => this.#learn(name))
    // A redrive policy needs its dead-letter queue, whether or not that is chosen.
    for (const { wanted } of this.#known.values()) if (wanted.redrive) await this.#learn(wanted.redrive.queue)
    const all = [...this.#known].sort(([a], [b]) => a.localeCompare(b))
    return {
      creates: all.flatMap(([name, known]) => creationsOf(name, known)),
      differences: all.flatMap(([name, { wanted, found = wanted }]) =>
        differencesOf(wanted, found).map((what) => ({ name: `queue ${name}`, what })),
      ),
      skips: all.flatMap(([name, { wanted }]) => notesOf(wanted).map((why) => ({ what: `queue ${name}`, why }))),
      queues: all.filter(([name]) => this.#setting.isChosen(name)).map(([, { queue }]) => queue),
    }
  }

  async check(): Promise<Plan['skips']> {
    return [{ what: 'messages', why: 'they get new ids, and their receive counts and retention begin anew' }]
  }

  async create(): Promise<void> {
    const destination = this.#destination
    const incomplete = [...this.#known].filter(([name, known]) => creationsOf(name, known).length > 0)
    await inParallel(incomplete, callsAtOnce, async ([QueueName, { wanted, found }]) => {
      if (found !== undefined) return
      const tags = Object.keys(wanted.tags).length > 0 ? wanted.tags : undefined
      const created = await destination.call((sqs) =>
        sqs.createQueue({ QueueName, Attributes: wanted.attributes, tags }),
      )
      destination.urls.set(QueueName, created.QueueUrl ?? '')
    })
    await inParallel(incomplete, callsAtOnce, async ([name, known]) => {
      const Attributes = policiesOf(known.wanted, (await destination.attributesOf(name)).QueueArn ?? '')
      if (Object.keys(Attributes).length > 0)
        await destination.call((sqs) => sqs.setQueueAttributes({ QueueUrl: destination.urlOf(name), Attributes }))
      known.found = await settingsOf(destination, name)
    })
  }

  async obstacles(): Promise<string[]> {
    return []
  }

  async close(): Promise<void> {
    this.#source.sqs.destroy()
    this.#destination.sqs.destroy()
  }

  async #learn(name: string): Promise<void> {
    if (this.#known.has(name)) return
    const [source, destination] = [this.#source, this.#destination]
    const isWayBack = this.#setting.source.isGrapevine
    this.#known.set(name, {
      queue: new SqsQueue(name, { source, destination, isWayBack, isPolled: (stored) => this.#isPolled(stored) }),
      wanted: await settingsOf(source, name),
      found: destination.urls.has(name) ? await settingsOf(destination, name) : undefined,
    })
  }

  async #isPolled(storedName: string): Promise<boolean> {
    if (Date.now() - this.#polled.at > pollersMs) await this.#findPolled()
    return this.#polled.names.has(storedName)
  }

  readonly #findPolled = singleFlight(async () => {
    const { queues } = await this.#setting.peer.inventory()
    const polled = queues.filter(({ consumers, rates }) => consumers.length > 0 || rates.acknowledged > 0)
    this.#polled = { at: Date.now(), names: new Set(polled.map(({ storedName }) => storedName)) }
  })
}

/** A kill can come between the creation of a queue and that of its redrive policy. */
function creationsOf(name: string, { wanted, found }: Known): Plan['creates'] {
  const lacksPolicy = wanted.redrive !== undefined && found?.redrive === undefined
  return [...(found ? [] : [{ kind: 'queue', name }]), ...(lacksPolicy ? [{ kind: 'redrive policy of', name }] : [])]
}

function notesOf({ left, redrive }: Settings): string[] {
  const isTight = redrive !== undefined && redrive.maxReceiveCount < fewReceives
  return [
    ...left.map((attribute) => `its ${attribute} is not copied`),
    ...(isTight ? [`a kill of this command counts as a receive, and can move messages to ${redrive.queue}`] : []),
  ]
}
