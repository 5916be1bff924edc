/** `limits` is exported, so programs read its keys. Each `limits.txt` lists the keys that its release added. */
import { join } from 'node:path'
import * as assert from 'uvu/assert'
import { limits } from '../../node/index.ts'
import { suite } from '../helper/suite.ts'
import { folderOf, releases } from './checkout.ts'
import { expected } from './printed.ts'

const test = suite('released limits')

for (const release of releases)
  test(`every key of ${release} is still exported, with its type`, () => {
    const current = Object.entries(limits).map(([key, value]) => `${key} ${typeof value}`)
    const released = expected(join(folderOf(release), 'limits.txt')).filter(Boolean)
    assert.ok(released.length > 0)
    assert.equal(
      released.filter((line) => !current.includes(line)),
      [],
    )
  })

test.run()
