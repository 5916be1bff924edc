import * as assert from 'uvu/assert'
import type { PeerId } from '../../../node/base/types.ts'
import { BatchOrigins } from '../../../node/network/sync/origins.ts'
import { suite } from '../../helper/suite.ts'
import { feed } from '../../storage/store/fixture.ts'

const test = suite('sync')
const ann = 'ann' as PeerId

test('batches are counted for each linked friend, and forgotten when it is gone', () => {
  const origins = new BatchOrigins()
  const records = feed()
  origins.onLinked(ann)
  origins.note(records.next(3), ann, 1)
  origins.note(records.next(2), ann, 2)
  assert.equal(origins.brought(ann), { batches: 2, records: 5 })
  origins.onLost(ann)
  origins.note(records.next(), ann, 3)
  assert.equal(origins.brought(ann), { batches: 0, records: 0 })
  assert.is(origins.arrived(records.id, 3)?.from, ann)
})

test.run()
