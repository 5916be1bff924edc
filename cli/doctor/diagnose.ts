import { type Facts, type Finding, findingsOf } from '../../node/base/diagnosis/diagnosis.ts'
import { type Place, placeFinding } from './place.ts'

/** The result of looking for a peer. It has facts about the peer only if the peer answered. */
export interface Examination extends Facts {
  place: Place
}

export function diagnose({ place, ...facts }: Examination): Finding[] {
  const unreachable = placeFinding(place)
  return unreachable === undefined ? findingsOf(facts) : [unreachable]
}
