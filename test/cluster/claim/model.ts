/**
 * Explores all runs of the rules of claims within small bounds: docs/internals/claims.md numbers the rules.
 *
 *     node test/cluster/claim/model.ts [--scenario=NAME] [--break=NAME|all]
 *
 * An actor is one attempt to claim the name, or to replace the council. It never gives up, so its requests arrive
 * however late, and a retry is another actor. A step delivers one request and records the answer.
 */
import { parseArgs } from 'node:util'

interface Scenario {
  peers: number
  /** Missing: the mesh has no council yet. */
  council?: number[]
  /** The arbiter that was away at the election, and has no table. */
  away?: number
  /** The peers that each peer knows. */
  knows?: number[][]
  /** Peers that are cut off from each other count as absent. */
  sides?: number[][]
  actors: ({ owner: string; round: number } | { next: number[]; round: number; home?: number })[]
}

export const scenarios: Record<string, Scenario> = {
  rivals: {
    peers: 3,
    council: [0, 1, 2],
    actors: [
      { owner: 'x', round: 0 },
      { owner: 'y', round: 0 },
      { owner: 'x', round: 1 },
      { owner: 'y', round: 2 },
    ],
  },
  handover: {
    peers: 4,
    council: [0, 1, 2],
    actors: [
      { owner: 'x', round: 1 },
      { owner: 'y', round: 0 },
      { next: [3], round: 1 },
    ],
  },
  away: {
    peers: 3,
    council: [0, 1, 2],
    away: 2,
    actors: [
      { owner: 'x', round: 1 },
      { owner: 'y', round: 2 },
      { next: [2], round: 1 },
    ],
  },
  growth: {
    peers: 3,
    council: [0],
    actors: [
      { owner: 'x', round: 1 },
      { owner: 'y', round: 2 },
      { next: [0, 1, 2], round: 1 },
    ],
  },
  successors: {
    peers: 3,
    council: [0, 1, 2],
    actors: [
      { next: [0], round: 1 },
      { next: [2], round: 2 },
    ],
  },
  'first-start': {
    peers: 5,
    knows: [
      [0, 1],
      [0, 1, 2],
      [1, 2, 3],
      [2, 3, 4],
      [3, 4],
    ],
    actors: [
      { next: [0], round: 1, home: 0 },
      { next: [4], round: 2, home: 4 },
    ],
  },
  'first-start-apart': {
    peers: 3,
    knows: [
      [0, 1, 2],
      [0, 1, 2],
      [0, 1, 2],
    ],
    sides: [[0, 1], [2]],
    actors: [
      { next: [0], round: 1, home: 0 },
      { next: [2], round: 2, home: 2 },
    ],
  },
}

/** Each mistake, with the scenario that shows it. */
export const mistakes = {
  'fast-by-majority': 'rivals',
  'fast-overwrites': 'rivals',
  'no-promise': 'rivals',
  'ignore-accepted': 'rivals',
  'lowest-accepted': 'rivals',
  'no-write-back': 'rivals',
  'no-seal': 'handover',
  'no-table': 'handover',
  'table-of-one': 'handover',
  'serve-without-table': 'growth',
  'ignore-successor': 'successors',
  'elect-after-outbid': 'successors',
  'own-view-only': 'first-start',
  'skip-present': 'first-start',
  'skip-absent': 'first-start-apart',
} as const
type Mistake = keyof typeof mistakes

/** A ballot is a number: 10 times the round, plus the actor. -1: installed with the table. */
interface Slot {
  promised: number
  ballot?: number
  owner?: string
}
interface Peer {
  /** By council: the actor that proposed it, or `first`. */
  tables: Record<string, Slot>
  sealed: number
  successor?: { ballot: number; actor: number }
}
interface Actor {
  phase: 'idle' | 'prepare' | 'accept' | 'seal' | 'install' | 'elect' | 'done'
  council?: string
  answered: number[]
  best?: { ballot: number; owner?: string; actor?: number }
  table?: { ballot: number; owner: string }
  /** How many answers had the best ballot. */
  same?: number
  value?: string | number
}
interface State {
  peers: Peer[]
  actors: Actor[]
  winner?: string
  successor?: number
  broken?: string
}

export function explore(scenario: Scenario, mistake?: Mistake): { states: number; broken?: string; ends: number } {
  const is = (name: Mistake) => mistake === name
  const all = [...Array(scenario.peers).keys()]
  const plan = (actor: number) =>
    scenario.actors[actor] as { owner: string; next: number[]; round: number; home: number }
  const ballotOf = (actor: number) => plan(actor).round * 10 + actor
  const membersOf = (council: string) => (council === 'first' ? (scenario.council ?? []) : plan(Number(council)).next)
  const isMajority = (members: number[], answered: number[]) =>
    2 * members.filter((peer) => answered.includes(peer)).length > members.length
  const reaches = (actor: number, peer: number) =>
    scenario.sides?.some((side) => side.includes(plan(actor).home) && side.includes(peer)) ?? true

  /** Rules 4 and 7. */
  const electorsOf = (actor: number, answered: number[]) => {
    const views = [plan(actor).home, ...(is('own-view-only') ? [] : answered)]
    return scenario.council ?? [...new Set(views.flatMap((peer) => scenario.knows?.[peer] ?? []))]
  }
  const isQuorum = (actor: number, answered: number[]) => {
    const electors = electorsOf(actor, answered)
    if (scenario.council !== undefined) return isMajority(electors, answered)
    const present = electors.filter((peer) => reaches(actor, peer))
    const hasPresent = is('skip-present') || present.every((peer) => answered.includes(peer))
    return hasPresent && (is('skip-absent') || isMajority(electors, answered))
  }

  const win = (state: State, me: Actor, owner: string) => {
    if (state.winner !== undefined && state.winner !== owner) state.broken = 'two owners'
    state.winner = owner
    finish(me)
  }
  const finish = (me: Actor) => {
    for (const key of Object.keys(me)) delete me[key as keyof Actor]
    Object.assign(me, { phase: 'done', answered: [] })
  }
  const enter = (me: Actor, phase: Actor['phase']) =>
    Object.assign(me, { phase, answered: [], best: undefined, same: undefined })

  /** Rules 1 to 3. False if the arbiter refuses. */
  const askAboutName = (state: State, actor: number, at: number): boolean => {
    const [me, peer, ballot] = [state.actors[actor] as Actor, state.peers[at] as Peer, ballotOf(actor)]
    const council = me.council as string
    if (is('serve-without-table') && council !== 'first') peer.tables[council] ??= { promised: -1 }
    const slot = peer.tables[council]
    if (slot === undefined || (council === 'first' && peer.sealed >= 0 && !is('no-seal'))) return false
    const isUsed = slot.promised >= 0 || slot.owner !== undefined
    if (plan(actor).round === 0 ? isUsed && !(is('fast-overwrites') && slot.promised < 10) : ballot < slot.promised)
      return false
    if (me.phase === 'accept') {
      Object.assign(slot, { promised: ballot, ballot, owner: me.value })
      return true
    }
    if (!is('no-promise')) slot.promised = ballot
    if (slot.ballot === undefined || is('ignore-accepted')) return true
    if (slot.ballot === me.best?.ballot) me.same = (me.same ?? 0) + 1
    else if (me.best === undefined || slot.ballot > me.best.ballot !== is('lowest-accepted'))
      Object.assign(me, { best: { ballot: slot.ballot, owner: slot.owner }, same: 1 })
    return true
  }

  /** Rules 4 to 6. */
  const askAboutCouncil = (state: State, actor: number, at: number): boolean => {
    const [me, peer, ballot] = [state.actors[actor] as Actor, state.peers[at] as Peer, ballotOf(actor)]
    if (me.phase === 'install') {
      const owner = is('no-table') ? undefined : me.table?.owner
      peer.tables[actor] ??= owner === undefined ? { promised: -1 } : { promised: -1, ballot: -1, owner }
      return true
    }
    if (ballot < peer.sealed && !(me.phase === 'elect' && is('elect-after-outbid'))) return false
    peer.sealed = Math.max(peer.sealed, ballot)
    if (me.phase === 'elect') {
      peer.successor = { ballot, actor: me.value as number }
      return true
    }
    if (peer.successor !== undefined && peer.successor.ballot > (me.best?.ballot ?? -1) && !is('ignore-successor'))
      me.best = peer.successor
    const { ballot: accepted = -2, owner } = peer.tables.first ?? {}
    const isRead = !is('table-of-one') || me.answered.length === 0
    if (owner !== undefined && isRead && accepted > (me.table?.ballot ?? -2)) me.table = { ballot: accepted, owner }
    return true
  }

  const targetsOf = (actor: number, me: Actor): number[] => {
    if (me.phase === 'prepare' || me.phase === 'accept') return membersOf(me.council as string)
    if (me.phase === 'install') return plan(actor).next
    if (me.phase === 'seal' || me.phase === 'elect')
      return electorsOf(actor, me.answered).filter((peer) => reaches(actor, peer))
    return []
  }

  /** Goes on to the next phase. False if there are too few answers. */
  const advance = (state: State, actor: number): boolean => {
    const me = state.actors[actor] as Actor
    const { answered, best } = me
    const members = me.council === undefined ? [] : membersOf(me.council)
    switch (me.phase) {
      case 'prepare': {
        if (!isMajority(members, answered)) return false
        const needed = (best?.ballot ?? 0) >= 0 && (best?.ballot ?? 0) < 10 ? members.length : (members.length + 1) / 2
        if (best !== undefined && ((me.same ?? 0) >= needed || is('no-write-back')))
          win(state, me, best.owner as string)
        else enter(Object.assign(me, { value: best?.owner ?? plan(actor).owner }), 'accept')
        return true
      }
      case 'accept': {
        const needsAll = plan(actor).round === 0 && !is('fast-by-majority')
        if (needsAll ? answered.length < members.length : !isMajority(members, answered)) return false
        win(state, me, me.value as string)
        return true
      }
      case 'seal':
        if (!isQuorum(actor, answered)) return false
        me.value = best?.actor ?? actor
        enter(me, best === undefined ? 'install' : 'elect')
        return true
      case 'install':
        if (!isMajority(plan(actor).next, answered) && !is('serve-without-table')) return false
        enter(me, 'elect')
        return true
      case 'elect':
        if (!isQuorum(actor, answered)) return false
        if (state.successor !== undefined && state.successor !== me.value) state.broken = 'two councils'
        state.successor = me.value as number
        finish(me)
        return true
      default:
        return false
    }
  }

  function* stepsOf(text: string): Generator<State> {
    const state: State = JSON.parse(text)
    for (const [actor, me] of state.actors.entries()) {
      if (me.phase === 'idle') {
        // A claimant may not have heard of the next council yet.
        for (const council of ['first', ...(state.successor === undefined ? [] : [String(state.successor)])]) {
          const next: State = JSON.parse(text)
          const { owner, round } = plan(actor)
          next.actors[actor] = { phase: round === 0 ? 'accept' : 'prepare', council, answered: [], value: owner }
          yield next
        }
        continue
      }
      for (const peer of targetsOf(actor, me)) {
        if (me.answered.includes(peer)) continue
        const next: State = JSON.parse(text)
        if (!(me.council === undefined ? askAboutCouncil : askAboutName)(next, actor, peer)) continue
        ;(next.actors[actor] as Actor).answered = [...me.answered, peer].sort()
        yield next
      }
      const next: State = JSON.parse(text)
      if (advance(next, actor)) yield next
    }
  }

  const start: State = {
    peers: all.map((peer) => ({
      tables: scenario.council?.includes(peer) && peer !== scenario.away ? { first: { promised: -1 } } : {},
      sealed: -1,
    })),
    actors: scenario.actors.map((actor) => ({ phase: 'owner' in actor ? 'idle' : 'seal', answered: [] })),
  }
  const keys = ['peers', 'actors', 'winner', 'successor', 'tables', 'sealed', 'first', 'promised', 'ballot', 'owner']
  keys.push('actor', 'phase', 'council', 'answered', 'best', 'table', 'same', 'value', '0', '1', '2', '3')
  const seen = new Set([JSON.stringify(start, keys)])
  let ends = 0
  for (const text of seen)
    for (const next of stepsOf(text)) {
      if (next.broken !== undefined) return { states: seen.size, broken: next.broken, ends }
      if (next.winner !== undefined || next.successor !== undefined) ends++
      seen.add(JSON.stringify(next, keys))
    }
  return { states: seen.size, ends }
}

if (import.meta.main) {
  const { values } = parseArgs({ options: { scenario: { type: 'string' }, break: { type: 'string' } } })
  const planted = (values.break === 'all' ? Object.keys(mistakes) : values.break ? [values.break] : []) as Mistake[]
  const runs = planted.map((mistake): [string, Mistake?] => [mistakes[mistake], mistake])
  for (const name of planted.length > 0 ? [] : values.scenario ? [values.scenario] : Object.keys(scenarios))
    runs.push([name])
  for (const [name, mistake] of runs) {
    const { states, broken } = explore(scenarios[name] as Scenario, mistake)
    console.log(`${name}${mistake ? ` with ${mistake}` : ''}: ${states} states, ${broken ?? 'ok'}`)
    if ((broken === undefined) !== (mistake === undefined)) process.exitCode = 1
  }
}
