import type { Clock, Disk, StateDb } from '../../base/ports.ts'
import type { TopicName } from '../../base/types.ts'
import type { BatchCache } from './cache.ts'
import type { OpenFiles } from './files.ts'
import type { DiskSpace } from './space.ts'
import type { SyncMarks } from './sync-marks.ts'
import type { DamageEvent } from './topic-log.ts'

/** The dependencies and settings that the components of one topic's log share. */
export interface LogParts {
  topic: TopicName
  /** The topic's directory, relative to the data directory. */
  folder: string
  disk: Disk
  space: DiskSpace
  files: OpenFiles
  cache: BatchCache
  marks: SyncMarks
  clock: Clock
  state: StateDb
  onDamage: (event: DamageEvent) => void
  segmentBytesMax: number
}
