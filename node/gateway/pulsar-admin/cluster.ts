/** The routes for the cluster and its health. */
import { version } from '../../base/version.ts'
import { type BinaryResponse, type Call, type Routes, refuse, requireAdministrator, textOf } from './call.ts'
import { cluster } from './options.ts'

/** For the lists of things that do not exist here. */
const forAdministrator = (empty: object) => (call: Call) => {
  requireAdministrator(call)
  return empty
}

export const clusterRoutes: Routes = {
  'GET clusters': () => [cluster],
  'GET clusters/*': (call) => {
    requireCluster(call)
    return { serviceUrl: endpointOf(call, 'pulsar-admin'), brokerServiceUrl: endpointOf(call, 'pulsar') }
  },
  'GET brokers/health': (call) => {
    requireAdministrator(call)
    return readiness(call)
  },
  'GET brokers/ready': readiness,
  'GET brokers/version': () => textOf(`Grapevine ${version}`),
  'GET brokers/leaderBroker': async (call) => {
    requireAdministrator(call)
    // No peer leads the others, and each can answer for the cluster.
    const { id, name } = await call.peer.status()
    return { brokerId: name || id, serviceUrl: endpointOf(call, 'pulsar-admin') }
  },
  'GET brokers/configuration/runtime': (call) => {
    requireAdministrator(call)
    return {
      clusterName: cluster,
      authenticationEnabled: String(!call.isOpen),
      authorizationEnabled: String(!call.isOpen),
    }
  },
  'GET brokers/configuration': forAdministrator([]),
  'GET brokers/internal-configuration': (call) => {
    requireAdministrator(call)
    refuse(501, 'There is no metadata store, and no BookKeeper')
  },
  'GET brokers/configuration/values': forAdministrator({}),
  'GET clusters/*/peers': forAdministrator([]),
  'GET clusters/*/failureDomains': forAdministrator({}),
  'GET clusters/*/namespaceIsolationPolicies': forAdministrator({}),
  'GET resourcegroups': forAdministrator([]),
  'GET brokers': brokers,
  'GET brokers/*': (call) => {
    requireCluster(call)
    return brokers(call)
  },
}

function requireCluster(call: Call): void {
  requireAdministrator(call)
  if (call.names[0] !== cluster) refuse(404, 'Cluster does not exist')
}

/** Returns the address under which the client can reach a protocol on this peer. */
export function endpointOf({ broker, host, listener }: Call, protocol: string): string | undefined {
  const all = [...broker.serving].map((describe) => describe()).filter((each) => each.protocol === protocol)
  const served = all.find(({ name }) => name === listener) ?? all[0]
  const url = URL.parse(served?.endpoint ?? '')
  return url === null ? undefined : `${url.protocol}//${served?.advertised ?? `${host}:${url.port}`}`
}

async function brokers(call: Call): Promise<string[]> {
  requireAdministrator(call)
  return (await call.peer.peers()).map(({ id, name }) => name || id)
}

async function readiness({ peer }: Call): Promise<BinaryResponse | undefined> {
  const { state } = await peer.status()
  return state === 'open'
    ? textOf('ok')
    : refuse(503, `The peer does not accept messages, because its state is ${state}`)
}
