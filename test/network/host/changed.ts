/** Starts a host where a library has another word for something, as a later version may, and says how that went: `node changed.ts CHANGE`. */
import { registerHooks } from 'node:module'

export interface Change {
  library: string
  word: string
  other: string
}

const { library, word, other }: Change = JSON.parse(process.argv[2] as string)
registerHooks({
  load(url, context, nextLoad) {
    const loaded = nextLoad(url, context)
    if (!url.includes(`/node_modules/${library}/`) || !loaded.source) return loaded
    return { ...loaded, source: loaded.source.toString().replaceAll(word, other) }
  },
})
const { createHost } = await import('../../../node/network/host/host.ts')
const { ports } = await import('../friends/member.ts')
const { systemWideArea: wideArea } = await import('../../../node/network/host/wide/system.ts')
const { Circuits } = await import('../../../node/network/host/wide/circuits.ts')
const options = { seed: ports.random.bytes(32), mesh: 'test mesh', ports: { ...ports, wideArea }, onRefused() {} }
try {
  const host = await createHost({ ...options, listen: ['/ip4/127.0.0.1/tcp/0'] })
  // A host loads these two libraries on first use.
  if (library === '@libp2p/websockets') await host.wide.loadWebSockets()
  if (library === '@libp2p/circuit-relay-v2') {
    const { components } = host.libp2p.services.parts
    const circuits = new Circuits({ components, clock: ports.clock, load: wideArea.relayLibrary })
    await circuits.startServer()
    await circuits.reserve(host.id)
  }
  process.stdout.write('it started')
  await host.stop()
} catch (error) {
  process.stdout.write(error.message, () => process.exit())
}
