/**
 * A program that uses what release e58665c8 added: `node program.ts CHECKOUT [CHECKOUT]`, for the peer and for the
 * client that connects to it. `program.txt` is what that release printed.
 */
import { load } from '../56184942/uses.ts'
import { withEveryFeature } from './uses.ts'

const [own = '', other = own] = process.argv.slice(2)
const [{ createPeer, startGateway }, { connectPeer }] = [await load(own, 'index'), await load(other, 'index')]
const peer = await createPeer({ data: 'folder', discover: false })
const gateway = await startGateway({ peer })
const client = await connectPeer({ api: gateway.address, token: gateway.token })
await withEveryFeature('write', own, peer, client)
console.log((await withEveryFeature('read', own, peer, client)).join('\n'))
for (const each of [client, gateway, peer]) await each.close()
