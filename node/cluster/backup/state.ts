/** Writes the state database into a backup, and restores it without the entries that a restored peer must not reuse. */
import { limits } from '../../base/limits.ts'
import type { StateDb } from '../../base/ports.ts'
import { MessageReader, MessageWriter } from '../../base/wire/protobuf.ts'
import { synced } from '../../storage/store/feed-state.ts'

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
]
/**
 * Rows with this prefix hold a log replica's election promises. They also record which partitions the peer replicates,
 * so the keys are restored with an empty value.
 */
const promises = 'log/promised/'
/** Backups omit these rows: the rotated secrets, and the invites, which may be used after the backup. */
const secrets = 'secret/'
/** Tells the peer's arbiter that it has lost its promises. */
const restored = { type: 'put' as const, key: 'claim/restored', value: Buffer.from('true') }
/** Holds the id of the peer that was backed up, until the restored peer has caught up. */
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
    if (key.startsWith(secrets)) continue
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
  const puts = rows
    .map((row) => ({ type: 'put' as const, key: row.text(1), value: row.bytes(2) }))
    .filter(({ key }) => !dropped.some((prefix) => key.startsWith(prefix)))
    .map((put) => (put.key.startsWith(promises) ? { ...put, value: noPromise } : put))
  await state.batch([...puts, restored], synced)
}
