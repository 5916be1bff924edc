/** The link on which the client receives the replies to its management requests. */
import { Steps } from '../../kit/steps.ts'
import type { Fields } from '../composites.ts'
import { overBudget } from '../frames.ts'
import { Link } from '../link.ts'
import { symbolMap } from '../values.ts'
import type { RabbitDialect } from './dialect.ts'
import { replyTo } from './management.ts'

export const paired = symbolMap({ paired: true })

export class ReplyLink extends Link {
  name: string | undefined
  readonly #steps = new Steps(this.parts.connection.client.budget, (error) => this.fail(error))
  /** The replies that wait for credit. They count towards the connection's budget. */
  readonly #waiting: Buffer[] = []
  #deliveryCount = 0
  #credit = 0

  /** Requests run in order, and see the effect of the client's earlier messages and settlements. */
  answer(rabbit: RabbitDialect, request: Buffer): void {
    const { client, jms } = this.parts.connection
    this.#steps.run(request.length, async () => {
      await jms.settled()
      if (!(await (client.awaitsChange() ?? !client.hasGivenUp))) return
      const reply = await replyTo(rabbit, request)
      if (this.isDetached) return
      if (!client.budget.keep(reply.length)) throw overBudget()
      this.#waiting.push(reply)
      this.resume()
    })
  }

  onFlow({ deliveryCount = 0, linkCredit, drain, echo }: Fields<'flow'>): void {
    const { output, handle } = this.parts
    if (linkCredit !== undefined) this.#credit = Math.max(0, linkCredit - ((this.#deliveryCount - deliveryCount) | 0))
    this.resume()
    if (drain) [this.#deliveryCount, this.#credit] = [(this.#deliveryCount + this.#credit) >>> 0, 0]
    if (drain || echo) output.flow({ handle, deliveryCount: this.#deliveryCount, linkCredit: this.#credit, drain })
  }

  resume(): void {
    const { output, handle, connection } = this.parts
    while (this.#credit > 0 && this.#waiting.length > 0 && output.hasRoom) {
      const reply = this.#waiting.shift() as Buffer
      connection.client.budget.release(reply.length)
      this.#credit--
      this.#deliveryCount = (this.#deliveryCount + 1) >>> 0
      output.transfer(handle, true, [reply])
    }
  }

  protected async open({ name }: Fields<'attach'>): Promise<Fields<'attach'>> {
    this.name = name
    return { senderSettleMode: 1, receiverSettleMode: 0, properties: paired }
  }

  protected start(): void {
    this.resume()
  }

  protected release(): void {
    const { connection, output, handle } = this.parts
    output.dropTransfersOf(handle)
    for (const reply of this.#waiting.splice(0)) connection.client.budget.release(reply.length)
  }
}
