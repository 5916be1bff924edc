/**
 * A program that uses what release 56184942 added: `node program.ts CHECKOUT [CHECKOUT]`, for the peer and for the
 * client that connects to it. `program.txt` is what that release printed.
 */
import { load, withEveryProtocol } from './uses.ts'

const [own = '', other = own] = process.argv.slice(2)
const [{ createPeer, startGateway }, { connectPeer }] = [await load(own, 'index'), await load(other, 'index')]
const peer = await createPeer({ data: 'folder', discover: false })
const gateway = await startGateway({ peer })
const client = await connectPeer({ api: gateway.address, token: gateway.token })
await withEveryProtocol('write', own, peer, client)
console.log((await withEveryProtocol('read', own, peer, client)).join('\n'))
for (const each of [client, gateway, peer]) await each.close()
