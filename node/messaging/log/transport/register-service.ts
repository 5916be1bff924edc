/** Carries register requests to the leader of a partition, and answers them on the leader. */

import type { PeerId, TopicName } from '../../../base/types.ts'
import type { ReplicaId } from '../consensus/replica-id.ts'
import type { Partition } from '../replica/partition.ts'
import type { ReplicatedLogs } from '../replicated-logs.ts'
import type { Register } from '../state/registers.ts'
import type { LogMessage, RegisterRequest } from './message.ts'
import { RegisterRequests } from './register-requests.ts'

/** The id of an unsolicited `registered` response. The ids of real requests start at 1. */
const notice = 0

export class RegisterService {
  readonly #logs: ReplicatedLogs
  readonly requests: RegisterRequests

  constructor(logs: ReplicatedLogs) {
    this.#logs = logs
    this.requests = new RegisterRequests({
      clock: logs.clock,
      send: (topic, id, request) => this.#sendRegister(topic, id, request),
      roundTripMs: (topic) => logs.roundTripMs(logs.votersOf(topic)),
      lateError: (topic) => logs.noMajority(topic),
    })
  }

  /** Tells peers that a register of the partition has changed. The notice can be lost. */
  notify(topic: TopicName, peers: Iterable<PeerId>): void {
    for (const peer of peers) {
      const replica = this.#logs.remotes?.replicaOf(peer)
      if (replica === undefined) this.#logs.hooks.onNotice(topic)
      else this.#logs.remotes?.send(replica, topic, { type: 'registered', id: notice, register: undefined })
    }
  }

  onMessage(from: ReplicaId, topic: TopicName, message: LogMessage & { type: 'register' | 'registered' }): void {
    if (message.type === 'registered') {
      if (message.id === notice) this.#logs.hooks.onNotice(topic)
      this.requests.onAnswer(topic, message.id, message.register)
      return
    }
    const { id, request } = message
    const partition = this.#logs.partition(topic)
    const answer = (register: Register | undefined) =>
      void this.#logs.remotes?.send(from, topic, { type: 'registered', id, register })
    if (partition === undefined || !this.#onRegister(partition, request, answer))
      this.#logs.leaders.sendView(from, topic)
  }

  #sendRegister(topic: TopicName, id: number, request: RegisterRequest): void {
    const partition = this.#logs.partition(topic)
    const leader = this.#logs.leaders.leaderOf(topic)
    const answer = (register: Register | undefined) => this.requests.onAnswer(topic, id, register)
    if (partition?.isLeading) this.#onRegister(partition, request, answer)
    else if (leader === undefined || leader === this.#logs.me || !this.#logs.isThere(leader))
      this.#logs.leaders.ask(topic)
    else if (!this.#logs.remotes?.send(leader, topic, { type: 'register', id, request })) this.#logs.leaders.ask(topic)
  }

  /**
   * Handles a request to read or change a register (a named value of the partition). Returns false if this peer is not
   * the partition's leader or its write queue is full.
   */
  #onRegister(
    partition: Partition,
    request: RegisterRequest,
    answer: (register: Register | undefined) => void,
  ): boolean {
    const { name, expect, member, isNews } = request
    const look = { name, value: new Uint8Array(0) }
    if (expect !== undefined)
      return partition.setRegister(request, (register) => {
        answer(register)
        // If `isNews` is set, the other replicas must learn of this commit immediately. They learn the commit position
        // from the next batch. So send `look`, a request that changes nothing but makes the leader write a batch.
        if (isNews) partition.setRegister(look, () => undefined)
      })
    if (!partition.isLeading) return false
    // A new leader does not know the commit position until its first batch is committed. So wait for a commit, and then
    // retry the read. The request `look` changes nothing, and completes at the next commit.
    if (!partition.isOpeningCommitted)
      return partition.setRegister(look, () => void this.#onRegister(partition, request, answer))
    // Answer a read only if a majority of the voters has responded recently. Otherwise another replica may have become
    // the leader. This check also applies to the heartbeats of group members, which arrive as read requests. A member
    // stops delivering records when its heartbeats get no answer.
    if (!this.#logs.hearsMajority(partition)) return true
    const onFailed = this.#logs.clock.tasks.reporting('answer a group member')
    if (member === undefined) answer(partition.stored.registers.committed(name))
    // If the report fails, the member gets no answer and repeats its heartbeat.
    else this.#logs.hooks.onReport(partition.topic, name, member).then(answer, onFailed)
    return true
  }
}
