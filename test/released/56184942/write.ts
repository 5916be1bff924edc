/**
 * Writes `data.tar.gz`: a data folder of release 56184942, to which every protocol has written.
 * `node test/released/56184942/write.ts CHECKOUT FILE`, where CHECKOUT is that release with its dependencies.
 */
import { execFileSync } from 'node:child_process'
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join, resolve } from 'node:path'
import { load, withEveryProtocol } from './uses.ts'

const [checkout = '', file = ''] = process.argv.slice(2)
const scratch = mkdtempSync(join(tmpdir(), 'released-'))
const { createPeer } = await load(checkout, 'index')
const peer = await createPeer({ data: join(scratch, 'data'), name: 'released', discover: false })
await withEveryProtocol('write', checkout, peer)
await peer.drain()
await peer.close()
execFileSync('tar', ['-czf', resolve(file), '--exclude', 'reserve', '--exclude', 'LOG', '-C', scratch, 'data'])
rmSync(scratch, { recursive: true })
