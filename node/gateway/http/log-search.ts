/**
 * Searches the records of one partition of a log. Like any read, a search first replicates the partition to this peer.
 */
import { limits } from '../../base/limits.ts'
import type { LogPlace, LogRecord, StartPosition } from '../../base/types.ts'
import type { ScanQuery } from './api/topic.ts'
import type { BrokerLog } from './broker.ts'
import { type Decode, type Found, type Range, type ShownValue, scan, type Visit, withRange } from './scan.ts'
import { Silence } from './silence.ts'

export interface ShownLogRecord extends LogRecord<string>, ShownValue {
  /** `partition/offset`. */
  id: string
  isTombstone?: true
}

type BytesRecord = LogRecord<Uint8Array>

export async function searchLog(
  log: BrokerLog,
  query: ScanQuery & { partition: number },
  decode: Decode,
): Promise<Found<ShownLogRecord> & Range> {
  const { partition, offset } = query
  // A lookup by time waits until this peer's replica has caught up, so that the scan sees every committed record.
  const [startOffset, endOffset] = await Promise.all([
    offsetAt(log, partition, new Date(0)).then(() => offsetAt(log, partition, 'earliest')),
    offsetAt(log, partition, 'latest'),
  ])
  const found = await scan<BytesRecord, ShownLogRecord>(
    {
      startOffset,
      endOffset,
      deadline: Date.now() + limits.apiSearchMs,
      read: (from, visit) => read(log, { partition, from }, visit, decode),
      show: (record: BytesRecord, value) => ({
        ...record,
        ...value,
        id: `${partition}/${record.offset}`,
      }),
    },
    // Start no earlier than `startOffset`. Retention has removed the earlier records, so reading them would fail.
    { ...query, offset: offset === undefined ? undefined : Math.max(offset, startOffset) },
  )
  for (const record of found.records) if (record.bytes === 0 && (await isNull(log, record))) record.isTombstone = true
  return withRange(found, { startOffset, endOffset })
}

/** Without a codec, a null value and an empty value look alike. */
async function isNull(log: BrokerLog, { partition, offset }: LogPlace): Promise<boolean> {
  const signal = AbortSignal.timeout(limits.apiSearchMs)
  for await (const raw of log.readRaw({ partition, from: offset, signal }))
    return raw.offset === offset && raw.value === null
  return false
}

/** Returns the offset in the partition that corresponds to the start position `from`. */
async function offsetAt(log: BrokerLog, partition: number, from: StartPosition): Promise<number> {
  const stop = new AbortController()
  let start = 0
  const onStart = (next: readonly (readonly [partition: number, offset: number])[]) => {
    start = next[0]?.[1] ?? 0
    stop.abort()
  }
  for await (const _ of log.read({ from, partition, signal: stop.signal, onStart })) break
  return start
}

/** Reads until `visit` returns false, or until no record arrives for `limits.apiIdleMs`. */
async function read(
  log: BrokerLog,
  place: { partition: number; from: StartPosition },
  visit: Visit<BytesRecord>,
  decode: Decode,
): Promise<void> {
  const stop = new AbortController()
  let silence: Silence | undefined
  const onStart = () => {
    silence ??= new Silence(() => stop.abort())
  }
  try {
    for await (const record of log.read({ ...place, signal: stop.signal, onStart })) {
      const decoded = await decode([record])
      silence?.onRecord()
      if (!visit(record, decoded?.[0])) return
    }
  } finally {
    silence?.close()
  }
}
