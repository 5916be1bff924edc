/** Limits that no longer have an effect. A release has exported them, so programs may still read them. */
import { KiB, MiB } from './units.ts'

export const retiredLimits = {
  /** Has no effect. A frame can have the largest message and `pulsarFramePaddingBytes`. */
  pulsarFrameBytesMax: 5 * MiB + 10 * KiB,
  /** Has no effect. `schemaBytesMax` and `schemaStepsMax` bound the work for a JSON Schema. */
  schemaPartsMax: 10_000,
} as const
