/**
 * What a shared group keeps through a seek. The register `label/GROUP` exists only if the group has properties or has
 * been moved.
 */

import { z } from 'zod'
import { limits } from '../../base/limits.ts'
import { buffer } from '../../base/wire/bytes.ts'
import { jsonOf } from '../../base/wire/json.ts'
import type { BlockReplica } from '../log/access/block-reads.ts'

const label = z.object({
  /** The group's first generation, which tells the group from a deleted group of the same name. */
  origin: z.number(),
  properties: z.record(z.string(), z.string()),
})
export type Label = z.infer<typeof label>

const prefix = 'label/'

export function labelOf({ stored }: BlockReplica, group: string, generation: number): Label {
  const register = stored.registers.get(prefix + group)
  return (register && jsonOf(buffer(register.value).toString(), label)) ?? { origin: generation, properties: {} }
}

/** Removes the label if `next` is undefined. Returns false if the partition has no room for the change. */
export function setLabel(partition: BlockReplica, group: string, next: Label | undefined): boolean {
  const { registers } = partition
  const isStored = registers.get(prefix + group) !== undefined
  if (!isStored && next === undefined) return true
  if (!isStored && registers.size >= limits.logRegistersMax) return false
  return partition.setRegisters(new Map([[prefix + group, Buffer.from(JSON.stringify(next) ?? '')]]))
}
