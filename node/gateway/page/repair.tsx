/** Leads an administrator through the repair of a cluster without a majority, and spreads logs evenly. */
import type { Balance, Member } from '../../base/types.ts'
import { post } from './api.ts'
import { Ask } from './forms.tsx'
import { Recover } from './log-actions.tsx'
import { lacksQuorum } from './logs.tsx'
import { isAdministrator } from './me.ts'
import { Failure, Loading, Named, Peer } from './parts.tsx'
import { Remove } from './peer.tsx'
import { useLoaded, useLogs, useStatus } from './state.ts'
import { bytes, many, sum } from './text.ts'

export function Repair({ members = [] }: { members: Member[] | undefined }) {
  const hasMajority = useStatus()?.hasMajority
  const stuck = useLogs()?.logs.filter(({ state }) => state.some(lacksQuorum)) ?? []
  if (!isAdministrator() || (hasMajority !== false && stuck.length === 0)) return null
  const down = members.filter(({ state }) => state !== 'running')
  return (
    <section aria-label="Repair">
      <h2>Repair</h2>
      <ol class="steps">
        <li>Start the missing peers, or repair the network. Nothing confirmed is lost, and nothing else is needed.</li>
        <li>
          Only if a peer is gone for good, force its removal. A peer that is merely cut off would form a second cluster.
          {down.map((member) => (
            <div key={member.id} class="bar">
              <Peer id={member.id} />
              <Remove member={member} isSelf={false} />
            </div>
          ))}
        </li>
        <li>
          Recover each log that still has no quorum.
          {stuck.map(({ name }) => (
            <div key={name} class="bar">
              <Named view="logs" name={name} />
              <Recover log={name} />
            </div>
          ))}
        </li>
        <li>Add new peers, so that the data get their replicas back.</li>
      </ol>
    </section>
  )
}

export function Rebalance() {
  const start = async () => {
    const { moves } = await post<Balance>('/v1/peers/rebalance')
    return moves.length === 0
      ? 'Nothing needs to move.'
      : `${many(moves.length, 'move')} will continue in the background.`
  }
  return (
    <Ask label="Rebalance…" title="Spread the logs evenly" verb="Rebalance" needs={isAdministrator()} act={start}>
      <Plan />
    </Ask>
  )
}

function Plan() {
  const { value: plan, failure } = useLoaded('plan', () => post<Balance>('/v1/peers/rebalance', { dryRun: true }))
  if (plan === undefined) return failure === '' ? <Loading /> : <Failure text={failure} />
  return (
    <p>
      This moves {many(plan.moves.length, 'partition')}, and copies {bytes(sum(plan.moves.map((move) => move.bytes)))}.
    </p>
  )
}
