/** The stored settings that say when a log is compacted, and which of its records expire. */
import { z } from 'zod'

export const logCleaning = z.object({
  /** For a compacted log: whether retention also removes records with a key. */
  expiresKeys: z.boolean().optional(),
  /** For a compacted log: the shortest and the longest time for which a record stays uncompacted. */
  compactAfterMs: z.number().min(0).optional(),
  compactWithinMs: z.number().min(0).optional(),
})
