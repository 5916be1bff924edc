/** Batches of records that are at hand. */

import { encodeRecords, type RecordInput } from '../../node/base/wire/body.ts'
import type { Batch } from '../../node/base/wire/head.ts'
import type { Stamp } from '../../node/storage/feed/hlc.ts'
import type { FeedWriter } from '../../node/storage/feed/writer.ts'

/** The writer's next. */
export function seal(writer: FeedWriter, records: readonly RecordInput[], stamp: Stamp): Batch {
  return writer.seal(encodeRecords(records, stamp.time), records.length, stamp)
}
