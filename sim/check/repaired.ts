/**
 * Checks G8: peers report the damage on their disks, and raise no false alarms. The judges of G1, G2, G4 and G6 check
 * that the damage is repaired.
 */

import type { PeerEvent } from '../../node/index.ts'
import { type History, type PeerNote, stateDamaged } from '../history.ts'
import { type Coverage, tally } from './coverage.ts'
import { type Evidence, type Judge, some, type Violation } from './judge.ts'

export class Repaired implements Judge {
  readonly #evidence: Evidence

  constructor(evidence: Evidence) {
    this.#evidence = evidence
  }

  coverage(): Coverage[] {
    const { history, files } = this.#evidence
    // A peer cannot notice a flip in a file that it removes, or does not open again.
    const isNoticeable = ({ peer, file = '', at }: PeerNote) =>
      files.get(peer)?.has(file) &&
      history.peerNotes.some((note) => note.peer === peer && note.at >= at && isStart(note))
    const flips = history.peerNotes.filter(
      (note) => note.file !== undefined && (isNoticeable(note) || reported(history, note)),
    )
    return [
      tally('G8', 'flipped bits are reported', flips, (note) =>
        openedSince(history, note) || reported(history, note) ? undefined : 'the file may have been replaced',
      ),
    ]
  }

  verdict(): Violation[] {
    return [...this.#hidden(), ...this.#ownFault(), ...this.#ofState()]
  }

  /** Finds damage reports from peers whose disks no fault had damaged. A write torn by a crash is not damage. */
  #ownFault(): Violation[] {
    const { history } = this.#evidence
    const own = history.reported.filter(
      ({ peer, at, event }) =>
        event.type === 'damage-found' &&
        event.kind === 'damaged' &&
        !history.peerNotes.some((note) => note.peer === peer && note.what === 'lost' && note.at <= at),
    )
    return some(own, ({ peer, event }) => {
      const { file, position } = event as Extract<PeerEvent, { type: 'damage-found' }>
      return `${peer} found damage in ${file} at ${position}, and nothing had harmed its disk`
    }).map((text) => ({ promise: 'G8', at: 0, text, ids: [] }))
  }

  /** A peer reports a damaged state database at its next start, and a crash is no damage. */
  #ofState(): Violation[] {
    const { peerNotes, reported } = this.#evidence.history
    const alarms = reported.filter(({ event }) => event.type === 'state-damaged')
    const isHidden = ({ peer, at, isEvident }: PeerNote) => {
      const later = peerNotes.filter((note) => note.peer === peer && note.at > at)
      // A later fault can take the damaged database away, or end the process before its events are read.
      const isJudged = isEvident && later[0]?.what === 'started' && later[1]?.at !== later[0].at
      return isJudged && !alarms.some((alarm) => alarm.peer === peer && alarm.at >= at)
    }
    const isFalse = ({ peer, at }: (typeof alarms)[number]) =>
      !peerNotes.some((note) => note.peer === peer && note.text === stateDamaged && note.at <= at)
    return [
      ...some(peerNotes.filter(isHidden), ({ peer }) => `${peer} has not told of the damage in its state database`),
      ...some(alarms.filter(isFalse), ({ peer }) => `${peer} found damage in its state database, which had none`),
    ].map((text) => ({ promise: 'G8', at: 0, text, ids: [] }))
  }

  #hidden(): Violation[] {
    const { history, files } = this.#evidence
    const hidden = history.peerNotes.filter(
      ({ peer, file }) => file !== undefined && (files.get(peer)?.has(file) ?? false),
    )
    return some(
      hidden.filter((note) => openedSince(history, note) && !reported(history, note)),
      ({ peer, text }) => `${peer} has not told of damage: ${text}`,
    ).map((text) => ({ promise: 'G8', at: 0, text, ids: [] }))
  }

  pending(): string[] {
    return []
  }
}

function openedSince(history: History, { peer, at, file }: PeerNote): boolean {
  const later = history.peerNotes.filter((note) => note.peer === peer && note.at >= at)
  // The damaged file may no longer exist, because the whole disk was lost or the peer stopped storing the topic.
  if (later.some((note) => note.what === 'lost' && note.file === undefined)) return false
  if (history.reported.some((note) => note.peer === peer && note.at >= at && note.event.type === 'released'))
    return false
  // A failed start may have truncated the damaged end of the file without reporting the damage.
  return file !== undefined && later.find(isStart)?.what === 'started'
}

function isStart({ what }: PeerNote): boolean {
  return what === 'started' || what === 'start-failed'
}

/**
 * Returns whether the peer reported the damage. A report from before the damage also counts, if it covers the same
 * position and the reported range was not repaired in between.
 */
function reported(history: History, { peer, at, file, position = -1, missedBatches }: PeerNote): boolean {
  const own = history.reported.filter((note) => note.peer === peer)
  return own.some(({ at: when, event: found }, i) => {
    if (found.type !== 'damage-found' || (file !== undefined && found.file !== file)) return false
    if (when >= at) return true
    const later = own
      .slice(i)
      .filter(({ at: since, event }) => since < at && 'topic' in event && event.topic === found.topic)
    const isGivenUp = later.some(
      ({ event }) => event.type === 'damage-lost' && event.file === file && event.bytes === found.bytes,
    )
    // Events do not say which range was repaired, but a simulated disk shows it.
    const isUnrepaired = isGivenUp || (found.kind === 'damaged' && missedBatches) || !areRepaired(later)
    return position >= found.position && position < found.position + found.bytes && isUnrepaired
  })
}

function areRepaired(reported: readonly { event: PeerEvent }[]): boolean {
  const count = (type: PeerEvent['type']) => reported.filter(({ event }) => event.type === type).length
  return count('damage-repaired') >= count('damage-found')
}
