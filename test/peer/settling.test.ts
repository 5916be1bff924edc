/** Every public method settles, whenever it is called: during and after `close()`, `drain()` and `delete()`. */
import * as assert from 'uvu/assert'
import { connectPeer, startGateway } from '../../node/index.ts'
import { withMesh } from '../cluster/claim/mesh.ts'
import { peerOf } from '../helper/mesh.ts'
import { suite } from '../helper/suite.ts'
import { until } from '../helper/until.ts'
import { callAll, openAll } from './every-call.ts'

const test = suite('peer')
const slow = { deadlineMs: 120_000 }
/** These methods end what others use, so they are called in rounds of their own too. */
const isEnding = (name) => /\.(close|drain|delete)$/.test(name)
const isCalled = { plain: (name) => !isEnding(name), all: () => true }
const withoutIterations = (open) => [...open].filter((name) => !name.endsWith('…'))

const endings = {
  close: ({ Peer }) => Peer.close(),
  drain: ({ Peer }) => Peer.drain(),
  delete: ({ Topic, Queue, Log, Exchange }) => Promise.all([Topic, Queue, Log, Exchange].map((each) => each.delete())),
}
/** When the calls come, in ms from the beginning of the ending. */
const moments = [-30, 0, 20, 150, 10_000]

for (const [ending, end] of Object.entries(endings))
  test(
    `every call settles during and after ${ending}()`,
    () =>
      withMesh(2, async ({ world, add }) => {
        const rounds = []
        for (const [at, afterMs] of moments.entries())
          for (const [which, isWanted] of Object.entries(isCalled)) {
            if (which === 'all' && at % 2 === 0 && afterMs < 10_000) continue
            const host = await add({ join: world.peers.slice(0, 2) })
            const objects = await host.within(() => openAll(host.peer, host.name))
            const call = () => host.within(() => callAll(objects, isWanted))
            const early = afterMs < 0 ? call() : undefined
            if (early) await world.sleep(-afterMs)
            // A deletion needs the other members, so a call of `close()` can end it.
            const ended = host.within(() => end(objects)).catch((error) => assert.is(error.code, 'PeerClosed'))
            if (afterMs > 0) await world.sleep(afterMs)
            const open = early ?? call()
            await ended
            await world.until(() => withoutIterations(open).length === 0, 40_000)
            const hanging = withoutIterations(open)
            await host.within(() => host.peer.close())
            await world.until(() => open.size === 0, 40_000)
            rounds.push(...new Set([...hanging, ...open].map((name) => `${name} (${which}, at ${afterMs} ms)`)))
            host.crash('killed')
          }
        assert.equal(rounds, [])
      }),
    slow,
  )

for (const ending of ['close', 'drain'])
  for (const moment of ['during', 'after'])
    test(
      `every call over the local API settles ${moment} ${ending}()`,
      async ({ use }) => {
        const gateway = use(await startGateway({ peer: await peerOf(use) }))
        const client = use(await connectPeer({ api: gateway.address, token: gateway.token }))
        const objects = await openAll(client, 'remote')
        const ended = client[ending]({ timeoutMs: 200 })
        if (moment === 'after') await ended
        const open = callAll(objects, isCalled.plain)
        await ended
        await until(() => withoutIterations(open).length === 0, 30_000).catch(() =>
          assert.equal(withoutIterations(open), []),
        )
        await client.close()
        await until(() => open.size === 0, 30_000).catch(() => assert.equal([...open], []))
      },
      slow,
    )

test.run()
