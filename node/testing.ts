/** The entry point `grapevine/testing`, which starts the cluster of `grapevine dev` inside a test runner. */
export type { ChaosEvent, Fault } from './dev/chaos/dice.ts'
export { type DevCluster, startCluster } from './dev/cluster.ts'
export type { DevOptions } from './dev/options.ts'
