/**
 * Decides which records a leader admits: none after the partition was terminated, and none while its backlog is above
 * its quota or disk space is short. Records that the log already has, and the markers that end transactions, always
 * pass.
 */
import { type BlockHeader, blockHeaderOf, isGap } from '../../../base/wire/block.ts'
import type { Append } from '../contract.ts'
import type { StoredChain } from '../state/stored-chain.ts'
import type { Closure } from '../transport/message.ts'

/** A partition that has this register accepts no more records. A register is ordered with the records. */
export const terminatedRegister = 'terminated'

/** `hold` makes the publishers wait. `refuse` and `disk` refuse records, because of the backlog or the disks. */
export type Blockage = 'refuse' | 'hold' | 'disk'

export interface Verdict {
  readonly admitted: Append
  readonly refused: readonly { readonly number: number; readonly closure: Closure }[]
  /** The subjects of the refused records. Their later records must not pass if the blockage ends meanwhile. */
  readonly stopped?: readonly string[]
}

export class Admission {
  /**
   * The publishers whose records were held back. The leader drops such records without an answer, and the publisher
   * sends them again. Until it does, its later records are dropped too, to preserve their order.
   */
  readonly #held = new Set<string>()

  /** Returns undefined if all records are admitted. */
  judge(append: Append, stored: StoredChain, blockage: Blockage | undefined): Verdict | undefined {
    const { publisher, floor, items, hasBlocks } = append
    const isTerminated = stored.registers.get(terminatedRegister) !== undefined
    if (!isTerminated && blockage === undefined) {
      if ((items[0]?.number ?? 0) <= floor) this.#held.delete(publisher)
      if (!this.#held.has(publisher)) return undefined
    }
    const passes = ({ number, record, isForced }: Append['items'][number]) =>
      (blockage === 'disk' && isForced === true) ||
      number < floor ||
      stored.contents.find(publisher, number) !== undefined ||
      (hasBlocks === true && endsTransaction(blockHeaderOf(record.value)))
    const admitted = { ...append, items: items.filter(passes) }
    const others = items.filter((item) => !passes(item))
    const closure = isTerminated ? 'terminated' : blockage === 'refuse' ? 'backlog' : blockage === 'disk' && blockage
    const stopped = others.flatMap(({ turn }) => turn?.subject ?? [])
    if (closure) return { admitted, refused: others.map(({ number }) => ({ number, closure })), stopped }
    if (others.length > 0) this.#held.add(publisher)
    return { admitted, refused: [] }
  }
}

/** A gap must not pass alone, because it would take the offsets of the refused blocks before it. */
function endsTransaction(header: BlockHeader): boolean {
  return header.marker !== undefined && !isGap(header)
}
