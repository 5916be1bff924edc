import { createInterface } from 'node:readline/promises'
import { GrapevineError } from '../node/index.ts'
import { escaped, note } from './output.ts'

interface Loss {
  /** Sentences that say what would be lost, and who uses it. Empty: nobody needs to agree. */
  reasons: string[]
  /** `--yes` */
  yes: boolean | undefined
  stop: AbortSignal
}

interface Wording {
  verb: string
  object: string
  /** Printed if the answer is no. */
  declined: string
}

/** Asks on a terminal before something is deleted. Throws `InvalidOption` where nobody can be asked. */
export function mayDelete(loss: Loss): Promise<boolean> {
  return mayLose(loss, { verb: 'delete it', object: 'on all peers', declined: 'nothing is deleted' })
}

/** Asks on a terminal before data may be lost. Throws `InvalidOption` where nobody can be asked. */
export async function mayLose({ reasons, yes, stop }: Loss, { verb, object, declined }: Wording): Promise<boolean> {
  if (yes || reasons.length === 0) return true
  const sentence = reasons.join('; ')
  if (!process.stdin.isTTY || !process.stderr.isTTY)
    throw new GrapevineError('InvalidOption', `${sentence}: give --yes to ${verb}`, { option: 'yes' })
  const asked = `${verb.charAt(0).toUpperCase()}${verb.slice(1)} ${object}?`
  const lines = createInterface({ input: process.stdin, output: process.stderr })
  // Ctrl-C goes to this interface as long as it reads.
  const closed = new Promise<string>((resolve) => lines.once('close', () => resolve('')))
  const question = lines.question(`${escaped(sentence)}. ${asked} [y/N] `, { signal: stop })
  const answer = await Promise.race([question.catch(() => ''), closed])
  lines.close()
  if (/^y(es)?$/i.test(answer.trim())) return true
  note(declined)
  process.exitCode = 1
  return false
}
