/** Writes the state database into a backup, and restores it without the entries that a restored peer must not reuse. */
import { limits } from '../../base/limits.ts'
import type { StateDb } from '../../base/ports.ts'
import { MessageReader, MessageWriter } from '../../base/wire/protobuf.ts'
import { synced } from '../../storage/store/feed-state.ts'
import { keyCheckKey } from '../../storage/store/identity.ts'
import { lossKey } from '../../storage/store/state/loss.ts'
import { aloneKey } from '../members/pair.ts'

type Row = [key: string, value: Uint8Array]

/** Rows whose keys begin with one of these prefixes are not restored. */
const dropped = [
  // The replica id. With a new id, the restored log replicas are not voters until a leader makes them voters.
  'log/folder',
  // Promises made for claims. The original peer may have made later promises after the backup.
  'claim/',
  // Markers of unfinished segment cuts. A backup has either the old or the new segment, so none is needed.
  'cut/',
  // Temporary queues ended with their processes. A restored peer would withdraw these entries, which could delete newer
  // queues with the same names.
  'registry/temporary/',
  'registry/consumer/',
  'registry/binding/peer/',
  // The right to go on alone. The partner may have taken it since the backup.
  aloneKey,
  // A restored peer may lack records, so it must not recover its logs as it does after damage.
  lossKey,
]
/**
 * Rows with this prefix hold a log replica's election promises. They also record which partitions the peer replicates,
 * so the keys are restored with an empty value.
 */
const promises = 'log/promised/'
/**
 * Backups omit these rows: the rotated secrets, and the invites, which may be used after the backup. They also omit the
 * check of the key, which a restore may replace.
 */
const secrets = 'secret/'
/** Holds the id of the peer that was backed up, if any, until the restored peer has caught up. */
export const restoredKey = 'restored-from'
const noPromise = Buffer.from('{}')

/**
 * Encodes the rows in pieces. `rows` is a database iterator, which reads from a consistent snapshot.
 *
 * message Piece { repeated Row rows = 1; }   message Row { string key = 1; bytes value = 2; }
 */
export async function* piecesOf(rows: AsyncIterable<Row>): AsyncGenerator<Uint8Array> {
  let piece = new MessageWriter()
  let size = 0
  for await (const [key, value] of rows) {
    if (key.startsWith(secrets) || key === keyCheckKey) continue
    piece.bytes(1, new MessageWriter().text(1, key).bytes(2, value).finish())
    size += key.length + value.length
    if (size < limits.backupPieceBytes) continue
    yield piece.finish()
    piece = new MessageWriter()
    size = 0
  }
  if (size > 0) yield piece.finish()
}

/** Writes one piece into the state database. Throws `WireError` if the piece is damaged. */
export async function restorePiece(state: StateDb, piece: Uint8Array): Promise<void> {
  const rows = new MessageReader(piece).all(1).map((bytes) => new MessageReader(bytes))
  const puts = rows.flatMap((row) => {
    const [key, value] = [row.text(1), restoredData(row.text(1), row.bytes(2))]
    return value === undefined ? [] : { type: 'put' as const, key, value }
  })
  await state.batch(puts, synced)
}

/** Returns what a restored peer keeps of a row. */
export function restoredData(key: string, value: Uint8Array): Uint8Array | undefined {
  if (dropped.some((prefix) => key.startsWith(prefix))) return undefined
  return key.startsWith(promises) ? noPromise : value
}

/** Returns the rows that tell the arbiter that it has lost its promises, and the peer that it must catch up. */
export function restoredRows(from: string): Row[] {
  return [
    ['claim/restored', Buffer.from('true')],
    [restoredKey, Buffer.from(from)],
  ]
}
