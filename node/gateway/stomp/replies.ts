/** Sends RECEIPT and ERROR frames in the order of the client's frames, so a receipt also covers all earlier frames. */
import { jmsErrorOf } from '../jms/errors.ts'
import type { Budget } from '../kit/budget.ts'
import { Steps } from '../kit/steps.ts'
import type { Frame } from './frames.ts'
import type { Output } from './subscription.ts'

export class Replies {
  readonly #output: Output
  readonly #steps: Steps

  constructor(output: Output, budget: Budget, onError: (error: unknown) => void) {
    this.#output = output
    this.#steps = new Steps(budget, onError)
  }

  /** Sends the receipt that the frame asks for, once `outcome` has resolved. Then calls `onAnswered`. */
  answer({ headers }: Frame, outcome?: Promise<void>, onAnswered?: () => void): void {
    const receipt = headers.get('receipt')
    if (receipt === undefined && outcome === undefined && onAnswered === undefined) return
    const confirm = () => {
      if (receipt !== undefined) this.#output.write('RECEIPT', [['receipt-id', receipt]])
      onAnswered?.()
    }
    const reply = outcome?.then(
      () => confirm,
      (error) => () => this.writeError(jmsErrorOf(error).message, receipt),
    )
    this.#steps.run(receipt?.length ?? 0, reply === undefined ? confirm : async () => (await reply)())
  }

  refuse({ headers, size }: Frame, error: unknown): void {
    this.#steps.run(size, () => this.writeError(jmsErrorOf(error).message, headers.get('receipt')))
  }

  /** Calls `act` when all replies so far have been sent. */
  afterAll(act: () => void): void {
    this.#steps.run(0, act)
  }

  writeError(message: string, receipt?: string, more: Record<string, string> = {}): void {
    const headers = { message, 'receipt-id': receipt, 'content-type': 'text/plain', ...more }
    this.#output.write('ERROR', Object.entries(headers), Buffer.from(message.replaceAll('\0', ' ')))
  }
}
