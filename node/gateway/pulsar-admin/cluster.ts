/** The routes for the cluster and its health. */
import { version } from '../../base/version.ts'
import { BinaryResponse, type Call, type Routes, refuse, requireAdministrator } from './call.ts'

export const cluster = 'standalone'

export const clusterRoutes: Routes = {
  'GET clusters': () => [cluster],
  'GET brokers/health': (call) => {
    requireAdministrator(call)
    return readiness(call)
  },
  'GET brokers/ready': readiness,
  'GET brokers/version': () => textOf(`Grapevine ${version}`),
}

async function readiness({ peer }: Call): Promise<BinaryResponse> {
  const { state } = await peer.status()
  return state === 'open'
    ? textOf('ok')
    : refuse(503, `The peer does not accept messages, because its state is ${state}`)
}

function textOf(text: string): BinaryResponse {
  return new BinaryResponse(Buffer.from(text), { 'content-type': 'text/plain' })
}
