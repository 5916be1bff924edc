import * as assert from 'uvu/assert'
import { limits } from '../../../node/base/limits.ts'
import { RegistryExchange } from '../../../node/cluster/registry/exchange.ts'
import { systemRandom } from '../../../node/network/host/system.ts'
import { suite } from '../../helper/suite.ts'
import { Registries } from './registries.ts'

const test = suite('registry')

test('a confirmation waits for the link of a replica that has just connected, but only once', async ({ use }) => {
  const registries = new Registries()
  use(() => registries.close())
  const [{ clock }, { registry }] = [registries, await registries.start()]
  const reporters = [['replica', {}]]
  const options = { registry, clock, random: systemRandom, links: () => [], onMisbehaved() {} }
  const exchange = new RegistryExchange({ ...options, reporters: () => reporters })
  use(() => exchange.close())
  const waitedMs = async (isWanted, needsFriend = false) => {
    const [began, waiting] = [clock.now(), exchange.matched(() => isWanted, needsFriend).then(() => true)]
    while (!(await Promise.race([waiting, new Promise((go) => setImmediate(go))]))) clock.pass(limits.barrierRetryMs)
    return clock.now() - began
  }
  assert.equal([await waitedMs(false), await waitedMs(true), await waitedMs(true)], [0, limits.registryMatchMs, 0])
  reporters[0][1] = {}
  assert.is(await waitedMs(true, true), limits.registryFirstSyncMs, 'with neverAlone, it waits for any replica')
})

test.run()
