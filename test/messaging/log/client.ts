/** Programs on a machine that append through its replica, with the real appender, as `logs.ts` connects them. */
import { limits } from '../../../node/base/limits.ts'
import { Appender, noMajority } from '../../../node/messaging/log/access/appender.ts'
import type { ReplicaId } from '../../../node/messaging/log/consensus/replica-id.ts'
import type { Append } from '../../../node/messaging/log/contract.ts'
import type { LogMessage } from '../../../node/messaging/log/transport/message.ts'
import { appendOf, requestOf } from '../../../node/messaging/log/transport/requests.ts'
import type { Cluster, Machine } from './cluster.ts'

export class Client {
  readonly #cluster: Cluster
  readonly #machine: Machine
  readonly #appender: Appender
  readonly #publisher: string
  #lead = ''

  constructor(cluster: Cluster, machine: Machine) {
    this.#cluster = cluster
    this.#machine = machine
    this.#publisher = Buffer.from(cluster.random.bytes(8)).toString('hex')
    this.#appender = new Appender({
      roundTripMs: () => 0,
      onCommitted: () => {},
      log: 'test',
      partition: 0,
      publisher: this.#publisher,
      clock: { now: () => Math.floor(cluster.time.now()) },
      send: (append) => this.#send(append),
      isSending: () => false,
      noMajority: () => noMajority('test', 0, [], 3),
    })
  }

  /** Appends one record. False if there is no answer in time. */
  async append(): Promise<boolean> {
    const operation = this.#cluster.newOperation({ publisher: this.#publisher, number: 0 })
    const { id } = operation
    try {
      const offset = await this.#appender.append({ value: Buffer.from(`${id}`) }, undefined, limits.confirmTimeoutMs)
      operation.answer = { number: 0, offset }
      this.#cluster.see(offset, id, 'confirmed')
      return true
    } catch {
      operation.isGivenUp = true
      return false
    }
  }

  /** False if no leader can be reached. */
  #send(append: Append): boolean {
    const { partition } = this.#machine
    if (partition?.isLeading) return partition.append(append, (outcomes) => this.#appender.onOutcomes(outcomes))
    const leader = partition?.leader
    if (leader === undefined || !this.#cluster.hears(this.#machine, leader)) return false
    this.#cluster.send(this.#machine, leader, { type: 'append', request: requestOf(append) })
    return true
  }

  onMessage(from: Machine, message: LogMessage & { type: 'append' | 'appended' }): void {
    if (message.type === 'appended') {
      if (message.publisher === this.#publisher) this.#appender.onOutcomes(message.outcomes)
      return
    }
    const append = appendOf(message.request)
    this.#machine.partition?.append(append, (outcomes) =>
      this.#cluster.send(this.#machine, from.id, { type: 'appended', publisher: append.publisher, outcomes }),
    )
  }

  onReachable(replica: ReplicaId): void {
    if (this.#machine.partition?.leader === replica) this.#appender.onLeader()
  }

  /** The leader has changed, or records were committed. */
  onChange(): void {
    const { partition } = this.#machine
    const lead = `${partition?.leader} ${partition?.term}`
    if (lead === this.#lead) this.#appender.onCommit()
    else this.#appender.onLeader()
    this.#lead = lead
  }

  tick(): void {
    this.#appender.tick()
  }

  close(): void {
    this.#appender.close(new Error('the process is gone'))
  }
}
