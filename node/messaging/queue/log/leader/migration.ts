/**
 * Moves messages from the queue's topic into its log. This migrates a classic queue, and it collects what a peer has
 * sent without knowing of the log. Each copy names its original, so a new leader goes on where its predecessor stopped.
 */
import { limits } from '../../../../base/limits.ts'
import { movedHeader } from '../../../../base/message/headers.ts'
import type { FeedId } from '../../../../base/types.ts'
import type { RecordInput } from '../../../../base/wire/body.ts'
import type { Remaining } from '../../../group/member/remains.ts'
import type { Member } from '../../../group/member.ts'
import { copyOf, type Original } from '../../../topic/compaction-copy.ts'
import type { QueueLeader } from './leader.ts'

export class Migration {
  readonly #leader: QueueLeader
  readonly #marks: Record<FeedId, number>
  #publisher: string | undefined
  #sent = 0
  /** The end of the topic when the last pass began. */
  #seenEnd: number | undefined
  #isRunning = false

  constructor(leader: QueueLeader) {
    this.#leader = leader
    this.#marks = { ...leader.state.facts.absorbed }
  }

  onMoved({ feed, index }: Original): void {
    if (index < (this.#marks[feed] ?? 0)) return
    this.#marks[feed] = index + 1
    this.#leader.state.learn({ absorbed: this.#marks })
  }

  tick(): void {
    const { host, queue, isMigrating } = this.#leader
    const end = host.topicEndOf(queue.name)
    if (this.#isRunning || (!isMigrating && (end === undefined || end === this.#seenEnd))) return
    this.#isRunning = true
    const moving = this.#moveAll().finally(() => {
      this.#isRunning = false
    })
    this.#leader.run('move messages into a log', moving)
  }

  async #moveAll(): Promise<void> {
    const leader = this.#leader
    const member = await leader.host.openClassic(leader.queue.name)
    if (leader.isMigrating) await this.#awaitConsumers(member)
    await member.fetchRecords()
    await member.level()
    const remains = member.queue.remains(this.#seenEnd ?? 0)
    for await (const remaining of remains.batches()) await this.#copy(remaining)
    await leader.state.store.saved()
    if (leader.isMigrating) {
      leader.act(() => leader.state.learn({ isMigrated: true }))
      leader.sends.release()
    }
    await remains.finish()
    this.#seenEnd = remains.end
  }

  /** Gives all peers time to stop delivering, and their consumers time to finish the messages that they have. */
  async #awaitConsumers(member: Member): Promise<void> {
    const { steady, clock } = this.#leader.logs
    for (const end = steady.now() + limits.queueMigrationWaitMs; steady.now() < end; ) {
      await clock.tasks.sleep(limits.logGroupReportMs)
      await member.level()
      if (!member.queue.hasDelivered) return
    }
  }

  async #copy({ head, records, messages }: Remaining): Promise<void> {
    const leader = this.#leader
    const { partition, sends, logs } = leader
    const fresh = messages.filter(({ at }) => head.fields.firstIndex + at >= (this.#marks[head.feed] ?? 0))
    if (fresh.length === 0) return
    const floor = this.#sent + 1
    const items = fresh.map(({ at, attempts }) => ({
      number: ++this.#sent,
      record: withAttempts(copyOf(head, records, at), attempts),
    }))
    // These messages were confirmed, so no limit refuses them.
    const screen = {
      judge: (item: (typeof items)[number]) => {
        const verdict = sends.judge(item)
        return verdict === 'full' ? undefined : verdict
      },
      onAdded: (offset: number, record: RecordInput) => sends.onAdded(offset, record),
    }
    this.#publisher ??= Buffer.from(logs.random.bytes(8)).toString('hex')
    const append = { publisher: this.#publisher, floor, items, screen }
    for (;;) {
      leader.assertCurrent()
      if (leader.act(() => partition.append(append, () => undefined))) break
      await logs.clock.tasks.sleep(limits.logTickMs)
    }
    if (partition.end - leader.committedEnd > limits.groupConcurrencyMax) await leader.state.store.saved()
  }
}

/** A finished message moves only for the sake of its deduplication id. */
function withAttempts(record: RecordInput, attempts: number | 'finished'): RecordInput {
  const { [movedHeader]: _, ...others } = record.headers ?? {}
  const headers = attempts === 0 ? others : { ...others, [movedHeader]: String(attempts) }
  return { ...record, headers, ...(attempts === 'finished' && { value: new Uint8Array(0) }) }
}
