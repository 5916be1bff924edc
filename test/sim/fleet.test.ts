import * as assert from 'uvu/assert'
import { History, noDisk } from '../../sim/history.ts'
import type { PeerPlan } from '../../sim/plan.ts'
import { RealFleet } from '../../sim/real/chaos/fleet.ts'
import type { Neighbourhood, PeerProcess } from '../../sim/real/chaos/neighbourhood.ts'
import type { Wires } from '../../sim/real/chaos/wires.ts'
import { suite } from '../helper/suite.ts'

const test = suite('sim')

test('a real peer without a disk has lost what it had when it ends, killed or by itself', async ({ use }) => {
  const history = new History(() => 0)
  const started: PromiseWithResolvers<{ code: number }>[] = []
  const up = async () => {
    const ended = Promise.withResolvers<{ code: number }>()
    started.push(ended)
    const process = { client: { id: 'x' }, addresses: [], events: [], errors: () => '', kill: async () => undefined }
    return { ...process, ended: ended.promise } as unknown as PeerProcess
  }
  const fleet = use(
    new RealFleet({
      here: { up, folderOf: (name: string) => name } as unknown as Neighbourhood,
      wires: { port: 1 } as Wires,
      history,
      plans: [{ name: 'kept' }, { name: 'gone', ephemeral: true }] as PeerPlan[],
      fillable: new Set(),
      elapsed: () => 0,
      onCrash: () => undefined,
    }),
  )
  const lost = () => history.peerNotes.filter(({ what }) => what === 'lost').map(({ peer, text }) => [peer, text])
  await fleet.up('kept')
  await fleet.up('gone')
  await fleet.down('kept')
  assert.equal(lost(), [])
  await fleet.down('gone')
  assert.equal(lost(), [['gone', noDisk]])
  await fleet.up('gone')
  started.at(-1)?.resolve({ code: 1 })
  await new Promise(setImmediate)
  assert.is(lost().length, 2)
})

test.run()
