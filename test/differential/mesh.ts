/** Three peers in processes of their own, each with a data folder and a port for AMQP. */
import { freePort } from '../../sim/bench/systems/daemon.ts'
import { Neighbourhood, type Tools } from '../../sim/real/chaos/neighbourhood.ts'
import { until } from '../helper/until.ts'
import { nodes } from './scenario.ts'

/** Resolves with the URLs for clients. `main`: the script of the command. */
export async function startMesh(tools: Tools, main?: string): Promise<string[]> {
  const here = new Neighbourhood(tools, main)
  const start = async (_, node: number) => {
    const address = `127.0.0.1:${await freePort()}`
    return {
      address,
      peer: await here.up(`peer-${node}`, ['--serve', `amqp=${address}`, '--expect-peers', `${nodes}`]),
    }
  }
  const started = await Promise.all(Array.from({ length: nodes }, start))
  for (const { peer } of started) await until(async () => (await peer.client.friends()).length === nodes - 1, 30_000)
  return started.map(({ address }) => `amqp://${address}`)
}
