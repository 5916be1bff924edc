/** The entry point `grapevine/testing`, which starts the cluster of `grapevine dev` inside a test runner. */
export { type DevCluster, type DevOptions, startCluster } from './dev/cluster.ts'
