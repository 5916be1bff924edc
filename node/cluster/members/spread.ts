/** Spreads voters over zones. This file does no I/O. See docs/internals/claims.md, "Who votes". */

export interface SpreadView<Id> {
  readonly voters: readonly Id[]
  /** The peers that are reachable and are not leaving, including this peer. The most suitable peer comes first. */
  readonly candidates: readonly Id[]
  isThere(voter: Id): boolean
  /** A peer without a zone counts as a zone of its own. */
  zoneOf(voter: Id): string | undefined
}

/**
 * Exchanges voters of the fullest zone for candidates of other zones, until the zones are as even as possible. If one
 * of three zones then still has three of five voters, keeps only one voter in each zone.
 */
export function spread<Id>(view: SpreadView<Id>, chosen: readonly Id[]): readonly Id[] {
  const { candidates, zoneOf, isThere } = view
  const crowd = fullestZone(chosen, zoneOf)
  if (chosen.length < 3 || crowd.length < 2) return chosen
  const [spare, ...rest] = sparestFirst(view, crowd)
  const better = candidates.find((each) => !chosen.includes(each) && evensOut(zoneOf(each), chosen, zoneOf))
  if (better !== undefined) return spread(view, [...chosen.filter((voter) => voter !== spare), better])
  const fewer = chosen.filter((voter) => voter !== spare && voter !== rest[0])
  const zones = new Set(fewer.flatMap((voter) => zoneOf(voter) ?? []))
  const mayShrink = chosen.length === 5 && crowd.length === 3 && zones.size === 3 && fewer.filter(isThere).length >= 2
  return mayShrink ? fewer : chosen
}

/** Whether the voters would be spread more evenly if a peer of `zone` replaced a voter of the fullest zone. */
export function evensOut<Id>(
  zone: string | undefined,
  voters: readonly Id[],
  zoneOf: SpreadView<Id>['zoneOf'],
): boolean {
  const there = zone === undefined ? 0 : voters.filter((voter) => zoneOf(voter) === zone).length
  return there + 1 < fullestZone(voters, zoneOf).length
}

function fullestZone<Id>(voters: readonly Id[], zoneOf: SpreadView<Id>['zoneOf']): Id[] {
  const zones = Map.groupBy(voters, zoneOf)
  zones.delete(undefined)
  return [...zones.values()].reduce((most, each) => (each.length > most.length ? each : most), [])
}

/** Unreachable peers come first, then peers that do not vote yet, and then the least suitable voters. */
function sparestFirst<Id>({ voters, candidates, isThere }: SpreadView<Id>, crowd: readonly Id[]): Id[] {
  const worth = (voter: Id) => (!isThere(voter) || !candidates.includes(voter) ? 0 : voters.includes(voter) ? 2 : 1)
  return crowd.toSorted((a, b) => worth(a) - worth(b) || candidates.indexOf(b) - candidates.indexOf(a))
}
