/** The part of a queue's index that covers `pageSpan` offsets. A column exists only once a message needs it. */

export const pageSpan = 512

/** A `lent` message is in flight. A `dying` message is on its way to the dead letters. */
export const standings = [undefined, 'ready', 'delayed', 'lent', 'dying'] as const
export type Standing = NonNullable<(typeof standings)[number]>

/** The messages of one FIFO group or sticky group, in order. */
export interface Lane {
  readonly key: string
  /** The offsets before `at` have left. Later offsets may have left too. */
  offsets: number[]
  at: number
  lent: number
}

export class Page<Note> {
  readonly first: number
  readonly standings = new Uint8Array(pageSpan)
  readonly priorities = new Uint8Array(pageSpan)
  readonly bytes = new Uint32Array(pageSpan)
  /** The end of a delay or of a visibility timeout. */
  until: Float64Array | undefined
  /** 0 stands for a message that never expires. */
  expires: Float64Array | undefined
  tenants: (string | undefined)[] | undefined
  lanes: (Lane | undefined)[] | undefined
  notes: (Note | undefined)[] | undefined
  /** No message outside of this range has a note. */
  notesFrom = pageSpan
  notesTo = 0
  size = 0
  ready = 0
  /** No message of the page is due before this time. */
  wakeAt = Number.POSITIVE_INFINITY

  constructor(first: number) {
    this.first = first
  }

  setNote(at: number, note: Note | undefined): void {
    if (note !== undefined) {
      this.notes ??= new Array(pageSpan)
      this.notesFrom = Math.min(this.notesFrom, at)
      this.notesTo = Math.max(this.notesTo, at + 1)
    }
    if (this.notes === undefined) return
    this.notes[at] = note
    while (this.notesFrom < this.notesTo && this.notes[this.notesFrom] === undefined) this.notesFrom++
    if (this.notesFrom < this.notesTo) return
    this.notesFrom = pageSpan
    this.notesTo = 0
  }

  standingAt(at: number): Standing | undefined {
    return standings[this.standings[at] as number]
  }

  /** Returns when the message's delay or visibility timeout ends, or when the message expires. */
  dueAt(at: number): number {
    const standing = this.standingAt(at)
    if (standing === undefined || standing === 'dying') return Number.POSITIVE_INFINITY
    const until = standing === 'ready' ? Number.POSITIVE_INFINITY : (this.until?.[at] ?? 0)
    return standing === 'lent' ? until : Math.min(until, this.expires?.[at] || until)
  }
}
