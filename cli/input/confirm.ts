import { createInterface } from 'node:readline/promises'
import { GrapevineError } from '../../node/index.ts'
import { escaped, note } from '../output.ts'

interface Loss {
  /** Sentences that name the data and consumers at stake. If the list is empty, no confirmation is needed. */
  reasons: string[]
  /** The value of `--yes`. */
  yes: boolean | undefined
  stop: AbortSignal
}

interface Wording {
  verb: string
  object: string
  /** Printed if the answer is no. */
  declined: string
}

/** Whether the command runs on a terminal, where a user can answer a question. */
export function canAsk(): boolean {
  return process.stdin.isTTY && process.stderr.isTTY
}

/** Asks for confirmation before a deletion. Throws `InvalidOption` if there is no terminal to ask on. */
export function mayDelete(loss: Loss): Promise<boolean> {
  return mayLose(loss, { verb: 'delete it', object: 'on all peers', declined: 'nothing was deleted' })
}

/** Asks for confirmation before data may be lost. Throws `InvalidOption` if there is no terminal to ask on. */
export async function mayLose({ reasons, yes, stop }: Loss, { verb, object, declined }: Wording): Promise<boolean> {
  if (yes || reasons.length === 0) return true
  const sentence = reasons.join('; ')
  if (!canAsk()) throw new GrapevineError('InvalidOption', `${sentence}: give --yes to ${verb}`, { option: 'yes' })
  const asked = `${verb.charAt(0).toUpperCase()}${verb.slice(1)} ${object}?`
  const lines = createInterface({ input: process.stdin, output: process.stderr })
  // While readline reads, Ctrl-C closes the interface and raises no signal.
  const closed = new Promise<string>((resolve) => lines.once('close', () => resolve('')))
  const question = lines.question(`${escaped(sentence)}. ${asked} [y/N] `, { signal: stop })
  // A question that is interrupted counts as declined.
  const answer = await Promise.race([question.catch(() => ''), closed])
  lines.close()
  if (/^y(es)?$/i.test(answer.trim())) return true
  note(declined)
  process.exitCode = 1
  return false
}
