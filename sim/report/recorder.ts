/**
 * Observes a simulated world for its report. The recorder sets no timers and draws no random numbers, so a run has the
 * same trace with and without it. Create the recorder before the peers start.
 */
import type { PeerId } from '../../node/index.ts'
import type { Life, SimPeer } from '../world/peer.ts'
import type { World } from '../world/world.ts'
import { BatchLog } from './batches.ts'
import { ConnectionLog } from './connections.ts'
import type { Fault, LifeNote, Mark, RecordedFault, Recording } from './recording.ts'

/** The bound for each of the lists of starts and stops, faults and marks. */
const notesMax = 20_000
const markCharactersMax = 200

export class Recorder {
  readonly #world: World
  readonly #batches: BatchLog
  readonly #connections = new ConnectionLog()
  readonly #numbers = new Map<PeerId, number>()
  readonly #lives: LifeNote[] = []
  readonly #faults: RecordedFault[] = []
  readonly #marks: Mark[] = []
  #notesLeftOut = 0

  constructor(world: World) {
    this.#world = world
    this.#batches = new BatchLog(world.time)
    world.tracerOf = (peer) => this.#batches.tracerOf(world.peers.indexOf(peer))
    world.onLife = (peer, what) => this.#onLife(peer, what)
    world.network.onConnect = (from, to) => {
      const close = this.#connections.open(from, to, world.time.elapsed())
      return () => close(world.time.elapsed())
    }
  }

  /** Puts a text on the timeline. */
  mark(text: string, peer?: string): void {
    this.#add(this.#marks, { at: this.#world.time.elapsed(), text: text.slice(0, markCharactersMax), peer })
  }

  /** Notes that a fault begins. Returns the function that notes its end. Starts, stops and pauses need no call. */
  fault(event: Fault): () => void {
    const { time } = this.#world
    const fault: RecordedFault = { event, at: time.elapsed(), endedAt: undefined }
    this.#add(this.#faults, fault)
    return () => {
      fault.endedAt ??= time.elapsed()
    }
  }

  /** Returns what has happened so far. The result survives `JSON.stringify`. */
  recording(): Recording {
    const peers = this.#world.peers.map(({ name }) => name)
    return {
      endMs: this.#world.time.elapsed(),
      peers,
      lives: [...this.#lives],
      faults: [...this.#faults],
      marks: [...this.#marks],
      connections: this.#connections.spans(peers),
      batches: this.#batches.batches(this.#numbers),
      leftOut: { records: this.#batches.leftOut, connections: this.#connections.leftOut, notes: this.#notesLeftOut },
    }
  }

  #onLife(peer: SimPeer, what: Life): void {
    if (what === 'started') this.#numbers.set(peer.peer.id, this.#world.peers.indexOf(peer))
    this.#add(this.#lives, { peer: peer.name, at: this.#world.time.elapsed(), what })
  }

  #add<Note>(notes: Note[], note: Note): void {
    if (notes.length < notesMax) notes.push(note)
    else this.#notesLeftOut++
  }
}
