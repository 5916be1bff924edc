/** A queue takes over the records of its topic while its leader admits none, as on a disk that is nearly full. */
import * as assert from 'uvu/assert'
import { Admission } from '../../../node/messaging/log/replica/admission.ts'
import { simulate } from '../../../sim/index.ts'
import { suite } from '../../helper/suite.ts'
import { valuesOf } from './jobs.ts'

const test = suite('queue')

for (const kind of ['hold', 'disk'])
  test(`no record of the topic is left behind by a blockage (${kind})`, ({ use }) => {
    const { judge } = Admission.prototype
    let blockage = kind
    use(() => Object.assign(Admission.prototype, { judge }))
    Admission.prototype.judge = function (append, stored) {
      return judge.call(this, append, stored, blockage)
    }
    return simulate({ peers: 1 }, async (world) => {
      const [peer] = world.peers
      for (const value of ['a', 'b', 'c']) await peer.topic('jobs').publish(value)
      assert.equal(await peer.queue('jobs').receive({ waitMs: 5_000 }), [])
      blockage = undefined
      await world.sleep(5_000)
      assert.equal(valuesOf(await peer.queue('jobs').receive({ max: 10, waitMs: 5_000 })), ['a', 'b', 'c'])
    })
  })

test.run()
