import './supported.ts'

export { type BatchOptions, type RunFailure, runMany } from './batch.ts'
export { type Coverage, sumCoverage } from './check/coverage.ts'
export type { PromiseName, Violation } from './check/judge.ts'
export { drawPlan } from './draw.ts'
export {
  type FaultEvent,
  type FaultKind,
  faultKinds,
  losesData,
  type RealKind,
  realKinds,
} from './fault/kinds.ts'
export type { PartitionShape } from './fault/network.ts'
export * from './plan.ts'
export { Neighbourhood, type PeerProcess } from './real/chaos/neighbourhood.ts'
export { type RealRunOptions, runReal } from './real/chaos/run.ts'
export { reportHtml } from './report/report.ts'
export { revision } from './revision.ts'
export { type RunOptions, type RunResult, runPlan } from './run.ts'
export { loadScenario, type Scenario, ScenarioError } from './scenario/scenario.ts'
export { shrink } from './shrink.ts'
export type { Stats } from './stats.ts'
export { SimulationFailed } from './story/failure.ts'
export type { FaultChoice } from './story/faults.ts'
export type { SimulatedPeerOptions, SimulateOptions } from './story/options.ts'
export { SimulatedPeer } from './story/peer.ts'
export { ProcessDied, type Program } from './story/process.ts'
export { simulate } from './story/simulate.ts'
export type { Peers, SimulatedWorld } from './story/world.ts'
export type { LinkQuality } from './world/network.ts'
export type { CrashKind } from './world/peer.ts'
export type { SimulatedAnswer, SimulatedEndpoint, SimulatedRequest } from './world/web.ts'
