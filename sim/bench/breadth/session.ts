/** Runs the trials of one interface on one system. After a failure, the other trials get a new server and client. */
import { stretched } from '../../real/chaos/until.ts'
import { withServers } from '../comparison/everyday.ts'
import type { Served } from '../comparison/served.ts'
import type { Servers } from '../everyday/load.ts'
import type { System } from '../systems/system.ts'
import type { Target } from './client.ts'
import type { Trial } from './plan.ts'
import type { Order } from './worker.ts'
import { type Outcome, WorkerProcess } from './worker-process.ts'

export interface Session extends Pick<Order, 'via' | 'cellMs'>, Pick<Target, 'system' | 'files'> {
  server: Pick<Served, 'start'> | System
}

/** A trial counts as hung after this long. The first trial also waits for the client, and for a rival's late start. */
const patience = { ms: 15_000, cells: 30, startMs: 30_000 }
/** The other trials of a kind are given up after this many failures, which limits the time of a broken system. */
const failuresMax = 2

export async function runSession(session: Session, trials: readonly Trial[]): Promise<Map<Trial, Outcome>> {
  const outcomes = new Map<Trial, Outcome>()
  const failuresOf = ({ kind }: Trial) =>
    [...outcomes].filter(([trial, outcome]) => trial.kind === kind && 'error' in outcome).length
  const rest = () => trials.filter((trial) => !outcomes.has(trial) && failuresOf(trial) < failuresMax)
  let error = `not run after ${failuresMax} failures`
  try {
    while (rest().length > 0)
      await withServers(session.server, (servers) => runUntilFailure(session, servers, rest(), outcomes))
  } catch (cause) {
    error = `the server failed: ${cause}`
  }
  return new Map(trials.map((trial) => [trial, outcomes.get(trial) ?? { error }]))
}

async function runUntilFailure(
  { via, cellMs, system, files }: Session,
  { ports: [port = 0], folder }: Servers,
  trials: readonly Trial[],
  outcomes: Map<Trial, Outcome>,
): Promise<void> {
  using worker = new WorkerProcess()
  const target: Target = { system, files, port, folder }
  const run = (trial: Trial, extraMs: number) =>
    worker.run({ via, target, trial, cellMs }, stretched(patience.ms + patience.cells * cellMs + extraMs))
  for (const [at, trial] of trials.entries()) {
    // The first trial of each kind runs twice, so that the measured code has been compiled.
    const warmUp = trial.kind === trials[at - 1]?.kind ? undefined : await run(trial, at === 0 ? patience.startMs : 0)
    const outcome = warmUp !== undefined && 'error' in warmUp ? warmUp : await run(trial, 0)
    outcomes.set(trial, outcome)
    if ('error' in outcome) return
  }
}
