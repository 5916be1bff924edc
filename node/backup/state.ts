/** The state database in a backup, and the parts of it that a restored peer must not get back. */
import { limits } from '../limits.ts'
import type { StateDb } from '../ports.ts'
import { synced } from '../store/feed-state.ts'
import { MessageReader, MessageWriter } from '../wire/protobuf.ts'

type Row = [key: string, value: Uint8Array]

/** Rows whose keys begin with these are not restored. */
const dropped = [
  // The replica id. With a new one, the copies of logs are no voters until a leader makes them so.
  'log/folder',
  // The original may have promised more since.
  'claim/',
  // A backup has either the segment before a cut or the one after it.
  'cut/',
  // Temporary queues ended with their processes. Withdrawing them now could end later queues of the same names.
  'registry/temporary/',
  'registry/consumer/',
  'registry/binding/peer/',
]
/** These rows also say of which partitions the peer has copies, so they stay, without their promises. */
const promises = 'log/promised/'
const noPromise = Buffer.from('{}')

/**
 * Yields the rows in pieces. `rows` is an iterator of the database, which shows one moment.
 *
 *   message Piece { repeated Row rows = 1; }   message Row { string key = 1; bytes value = 2; }
 */
export async function* piecesOf(rows: AsyncIterable<Row>): AsyncGenerator<Uint8Array> {
  let piece = new MessageWriter()
  let size = 0
  for await (const [key, value] of rows) {
    piece.bytes(1, new MessageWriter().text(1, key).bytes(2, value).finish())
    size += key.length + value.length
    if (size < limits.backupPieceBytes) continue
    yield piece.finish()
    piece = new MessageWriter()
    size = 0
  }
  if (size > 0) yield piece.finish()
}

/** Throws `WireError` for a damaged piece. */
export async function restorePiece(state: StateDb, piece: Uint8Array): Promise<void> {
  const rows = new MessageReader(piece).all(1).map((bytes) => new MessageReader(bytes))
  const puts = rows
    .map((row) => ({ type: 'put' as const, key: row.text(1), value: row.bytes(2) }))
    .filter(({ key }) => !dropped.some((prefix) => key.startsWith(prefix)))
    .map((put) => (put.key.startsWith(promises) ? { ...put, value: noPromise } : put))
  await state.batch(puts, synced)
}
