/**
 * The file `state-mark` repeats the head of the state database, outside its directory. A database that has lost its
 * last writes is consistent in itself, and only the mark shows the loss. The mark follows the database's sync, so it is
 * never ahead of an intact database. On macOS, LevelDB's sync leaves the data in the drive's cache. Node syncs the mark
 * with `F_FULLFSYNC`, which empties that cache, so a vote is durable once its mark is.
 *
 * The file has two slots of one sector each: `length u16 | a Mark as JSON | crc32`. Synced marks go to the first slot,
 * and unsynced marks to the second, so that an unsynced write cannot tear the mark of a vote.
 */
import { Serial } from '../../../base/async.ts'
import type { Disk, DiskFile } from '../../../base/ports.ts'
import { expecting } from '../../../base/tasks.ts'
import { isDiskFull } from '../log-tail.ts'
import { type Head, jsonIn, jsonRow } from './rows.ts'

export const markPath = 'state-mark'
const slotBytes = 512

/**
 * What a peer must still know when its state database is gone: that its cluster has had users, or other members.
 * `damage` means that a running peer has found damage, so that its next start must rebuild the database.
 */
export type Fact = 'users' | 'members' | 'damage'

export interface Mark extends Head {
  readonly facts: readonly Fact[]
}

export class StateMark {
  readonly #disk: Disk
  readonly #writes = new Serial()
  #file: DiskFile | undefined
  #latest: Mark | undefined
  #isSyncDue = false
  /** Whether the start has found both slots intact, with the same facts. */
  #wasWhole = false

  private constructor(disk: Disk) {
    this.#disk = disk
  }

  static async open(disk: Disk): Promise<StateMark> {
    const mark = new StateMark(disk)
    if ((await disk.list('')).includes(markPath)) await mark.#read()
    return mark
  }

  /** Undefined if the file is missing, or if both slots are damaged. */
  get latest(): Mark | undefined {
    return this.#latest
  }

  /** Replaces both slots, so that nothing of an earlier database remains. */
  async reset(mark: Mark): Promise<void> {
    if (this.#wasWhole && JSON.stringify(mark) === JSON.stringify(this.#latest)) return
    this.#latest = mark
    await this.#writes.run(() => this.#write([slotOf(mark), slotOf(mark)], 0, true))
  }

  /** Call this after the database has synced `head`. Concurrent calls share a write. */
  advance(head: Head, isSynced: boolean): Promise<void> {
    this.#latest = { ...head, facts: this.#latest?.facts ?? [] }
    return this.#save(isSynced)
  }

  add(fact: Fact): Promise<void> {
    const latest = this.#latest as Mark
    if (latest.facts.includes(fact)) return this.#writes.idle
    this.#latest = { ...latest, facts: [...latest.facts, fact] }
    return this.#save(true)
  }

  async close(): Promise<void> {
    await this.#writes.idle
    await this.#file?.close()
  }

  #save(isSynced: boolean): Promise<void> {
    this.#isSyncDue ||= isSynced
    return this.#writes.share(() => {
      const isDue = this.#isSyncDue
      this.#isSyncDue = false
      return this.#write([slotOf(this.#latest as Mark)], isDue ? 0 : slotBytes, isDue)
    })
  }

  /** A full disk must not prevent a start or a vote. The mark then stays behind. */
  async #write(slots: Uint8Array[], position: number, isSynced: boolean): Promise<void> {
    this.#file ??= await this.#disk.open(markPath).catch(expecting(isDiskFull))
    await this.#file?.write(slots, position, { isSynced }).catch(expecting(isDiskFull))
    if (isSynced && this.#disk.syncsLate) await this.#file?.sync().catch(expecting(isDiskFull))
  }

  async #read(): Promise<void> {
    this.#file = await this.#disk.open(markPath)
    const bytes = Buffer.alloc(2 * slotBytes)
    await this.#file.read(bytes, 0)
    const marks = [0, slotBytes].flatMap((at) => markIn(bytes.subarray(at, at + slotBytes)) ?? [])
    const [newest] = marks.toSorted((a, b) => b.seq - a.seq)
    this.#latest = newest && { ...newest, facts: [...new Set(marks.flatMap(({ facts }) => facts))] }
    this.#wasWhole = marks.length === 2 && marks.every(({ facts }) => facts.length === this.#latest?.facts.length)
  }
}

function slotOf(mark: Mark): Uint8Array {
  const { value } = jsonRow(markPath, mark)
  const slot = Buffer.alloc(slotBytes)
  slot.writeUInt16LE(value.length)
  slot.set(value, 2)
  return slot
}

function markIn(slot: Buffer): Mark | undefined {
  return jsonIn<Mark>(markPath, slot.subarray(2, 2 + slot.readUInt16LE()))
}
