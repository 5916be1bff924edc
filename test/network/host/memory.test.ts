/** The limits that the memory watermarks follow. */
import { execFileSync } from 'node:child_process'
import { mkdirSync, writeFileSync } from 'node:fs'
import { dirname, join } from 'node:path'
import * as assert from 'uvu/assert'
import { cgroupMemoryBytes } from '../../../node/network/host/cgroup.ts'
import { oldSpaceBytesOf } from '../../../node/network/host/memory.ts'
import { suite } from '../../helper/suite.ts'

const test = suite('memory limits')
const [MiB, GiB] = [2 ** 20, 2 ** 30]

for (const [name, files, expected] of [
  ['a parent', { own: '0::/slice/peer', 'slice/memory.max': GiB, 'slice/peer/memory.max': 'max' }, GiB],
  ['the lowest of several', { own: '0::/a/b', 'a/memory.max': 2 * GiB, 'a/b/memory.high': GiB }, GiB],
  ['a container with its own namespace', { own: '0::/', 'memory.max': GiB }, GiB],
  [
    'version 1, without its soft limit',
    { own: '4:memory:/p\n0::/', 'memory/p/memory.limit_in_bytes': GiB, 'memory/p/memory.soft_limit_in_bytes': MiB },
    GiB,
  ],
  ['version 1 in a container', { own: '4:cpu,memory:/docker/1f', 'memory/memory.limit_in_bytes': GiB }, GiB],
  ['no limit', { own: '0::/a', 'a/memory.max': 'max' }, Infinity],
  ['a system without control groups', {}, Infinity],
])
  test(`the limit of control groups: ${name}`, ({ dir }) => {
    const root = dir()
    for (const [path, text] of Object.entries(files)) {
      mkdirSync(dirname(join(root, path)), { recursive: true })
      writeFileSync(join(root, path), `${text}\n`)
    }
    assert.is(cgroupMemoryBytes(root, join(root, 'own')), expected)
  })

test("the heap's limit leaves out the young generation", () => {
  const flags = ['--max-old-space-size=256', '--max-semi-space-size=8']
  const limit = Number(
    execFileSync(process.execPath, [...flags, '-p', 'String(v8.getHeapStatistics().heap_size_limit)']),
  )
  for (const flag of [...flags, '--max_old_space_size=9 --max_old_space_size=256'])
    assert.is(oldSpaceBytesOf(limit, flag), 256 * MiB, flag)
  assert.ok(oldSpaceBytesOf(limit, '') <= 256 * MiB)
})

test.run()
