/** Rotates the secret on the peer that received the command. See docs/internals/mesh.md, "Secrets". */
import { z } from 'zod'
import { Serial, sleep, within } from '../../base/async.ts'
import { type ErrorData, GrapevineError } from '../../base/errors.ts'
import { limits } from '../../base/limits.ts'
import type { Clock, Random } from '../../base/ports.ts'
import type { PeerId, Rotation } from '../../base/types.ts'
import { invalidOption } from '../../base/validate.ts'
import type { Presence } from '../../network/presence/presence.ts'
import type { Claims } from '../claim/claims.ts'
import type { Calls, Subject } from '../members/calls.ts'
import type { Members } from '../members/members.ts'
import { parseValue } from '../registry/kind.ts'
import type { Gate } from './gate.ts'
import { currentOf, type Keyring, rotated } from './keyring.ts'
import { encodeSecret } from './text.ts'

export interface RotatorOptions {
  readonly me: PeerId
  readonly members: Members
  readonly presence: Presence
  readonly claims: Claims
  readonly calls: Calls
  /** A monotonic clock. */
  readonly clock: Clock
  readonly random: Random
  /** Resolves when this peer has its friends' registry entries, which say who is a member and who was removed. */
  caughtUp(): Promise<void>
  /** Finds a peer by its name or id. Throws `InvalidOption`. */
  find(name: string, among: readonly { id: PeerId; name: string | undefined; state: string }[]): { id: PeerId }
}

const generationCalls: Subject<null, number> = { name: 'secret-generation', request: z.null(), answer: z.number() }
const claimShape = z.object({ generation: z.number(), peer: z.string() })
const lookMs = 100
const askMs = 2_000

export class Rotator {
  readonly #gate: Gate
  readonly #options: RotatorOptions
  readonly #switches = new Serial()

  constructor(gate: Gate, options: RotatorOptions) {
    this.#gate = gate
    this.#options = options
    options.calls.serve(generationCalls, () => currentOf(gate.keyring).generation)
  }

  async rotate(without: readonly string[]): Promise<Rotation> {
    const { me, members, clock, caughtUp, find } = this.#options
    await members.triedAll()
    await caughtUp()
    const known = [...new Set([...this.#known(), ...members.entries.guests()])].map((id) => ({
      ...this.#named(id),
      state: members.cardOf(id) ? 'running' : 'absent',
    }))
    const named = without.map((name) => find(name, known).id)
    if (named.includes(me)) throw invalidOption('without', 'names this peer: rotate the secret on another peer')
    const endsAt = clock.now() + limits.rotationMs
    const keyring = await this.#switches.run(() => this.#switch(named, endsAt))
    const { generation } = currentOf(keyring)
    const kept = Object.keys(keyring.kept) as PeerId[]
    const confirmed = await this.#confirmed(kept, generation)
    const lockedOut = members.entries.guests().filter((id) => !kept.includes(id) && !keyring.excluded.includes(id))
    const peers: Rotation['peers'] = [
      ...kept.map((id) => ({
        ...this.#named(id),
        state: confirmed.has(id) ? ('rotated' as const) : ('pending' as const),
      })),
      ...keyring.excluded.map((id) => ({ ...this.#named(id as PeerId), state: 'excluded' as const })),
      ...lockedOut.map((id) => ({ ...this.#named(id), state: 'excluded' as const, isAbsentGuest: true as const })),
    ]
    return { generation, secret: encodeSecret(keyring), peers }
  }

  /** Claims the next generation, so that no other peer creates a different secret with the same number. */
  async #switch(named: readonly PeerId[], endsAt: number): Promise<Keyring> {
    const { me, claims, clock } = this.#options
    for (;;) {
      const before = this.#gate.keyring
      const next = this.#next(before, named)
      const { generation } = currentOf(next)
      const isObsolete = (value: string) => {
        const claim = parseValue(claimShape, value)
        if (claim === undefined || claim.generation < generation || !(claim.peer in next.kept)) return true
        return claim.generation === generation && claim.peer === me
      }
      const value = JSON.stringify({ generation, peer: me })
      const result = await claims.claim('rotation', { value, isObsolete, timeoutMs: limits.rotationMs })
      if (result.outcome === 'full') throw refusal('full', 'the cluster has too many claimed names. Delete some logs')
      if (result.outcome === 'unknown') {
        const why = `a majority of the council is unreachable (%). Start those peers, or remove them with \`grapevine peer delete\``
        throw refusal('no-majority', why, result.missing)
      }
      if (this.#gate.keyring !== before) continue
      if (result.outcome === 'won') {
        // List the peers again, because some may have joined or been removed during the claim.
        const keyring = this.#next(before, named)
        await this.#gate.rotateTo(keyring)
        return keyring
      }
      const why = 'peer % has begun another rotation. Start that peer and rotate the secret there, or remove that peer'
      if (clock.now() >= endsAt) throw refusal('in-progress', why, [result.owner.peer])
      await sleep(this.#options.clock, lookMs)
    }
  }

  #next(keyring: Keyring, named: readonly PeerId[]): Keyring {
    const { me, members, random } = this.#options
    const staying = this.#known().filter((id) => members.entries.removalOf(id) === undefined)
    if (!staying.includes(me)) throw refusal('removed', 'this peer is being removed. Use another peer', [me])
    const isExcluded = (id: PeerId) => id !== me && (named.includes(id) || keyring.excluded.includes(id))
    const kept = staying.filter((id) => !isExcluded(id))
    const key = Buffer.from(random.bytes(32)).toString('base64url')
    const next = rotated(keyring, { key, kept, excluded: staying.filter(isExcluded) })
    if (Buffer.byteLength(JSON.stringify(next)) > limits.keyringBytesMax)
      throw refusal('full', 'the cluster has too many members. Remove the members that no longer exist')
    return next
  }

  /** Returns the running peers, including guests, and the absent members. */
  #known(): PeerId[] {
    const { me, members, presence } = this.#options
    return [...new Set([me, ...[...presence.cards()].map(({ peer }) => peer), ...members.entries.peers()])]
  }

  #named(id: PeerId): { id: PeerId; name: string | undefined } {
    const { members } = this.#options
    return { id, name: (members.cardOf(id) ?? members.entries.recordOf(id) ?? members.entries.guestRecordOf(id))?.name }
  }

  /** Returns the peers that report the new generation in time. */
  async #confirmed(peers: readonly PeerId[], generation: number): Promise<Set<PeerId>> {
    const endsAt = this.#options.clock.now() + limits.rotationMs
    const confirmed = new Set<PeerId>()
    const unasked = peers.values()
    const askEach = async () => {
      for (const peer of unasked) if (await this.#confirms(peer, generation, endsAt)) confirmed.add(peer)
    }
    await Promise.all(Array.from({ length: limits.rotationChecksMax }, askEach))
    return confirmed
  }

  /** Gives up early on an unreachable peer, because the card of a crashed peer can outlive the peer. */
  async #confirms(peer: PeerId, generation: number, endsAt: number): Promise<boolean> {
    const { members, calls, clock } = this.#options
    while (members.cardOf(peer) !== undefined && clock.now() < endsAt) {
      const answer = await within(clock, askMs, async (signal) => {
        const told = await calls.call(peer, generationCalls, null, signal)
        return told ?? (signal.aborted ? 'late' : 'failed')
      })
      if (answer === 'failed' || (answer === 'late' && members.isUnreachable(peer))) return false
      if (answer !== 'late' && answer >= generation) return true
      await sleep(this.#options.clock, lookMs)
    }
    return false
  }
}

export function refusal(
  reason: ErrorData['RotationRefused']['reason'],
  why: string,
  peers: readonly string[] = [],
): GrapevineError<'RotationRefused'> {
  const message = `the cluster secret was not rotated: ${why.replace('%', peers.join(', '))}`
  return new GrapevineError('RotationRefused', message, { reason, peers: [...peers] })
}
