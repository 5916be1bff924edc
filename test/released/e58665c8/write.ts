/**
 * Writes `data.tar.gz`: a data folder of release e58665c8, to which every protocol has written.
 * `node test/released/e58665c8/write.ts CHECKOUT FILE`, where CHECKOUT is that release with its dependencies.
 */
import { execFileSync } from 'node:child_process'
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join, resolve } from 'node:path'
import { load } from '../56184942/uses.ts'
import { withEveryFeature } from './uses.ts'

const [checkout = '', file = ''] = process.argv.slice(2)
const scratch = mkdtempSync(join(tmpdir(), 'released-'))
const { createPeer } = await load(checkout, 'index')
const peer = await createPeer({ data: join(scratch, 'data'), name: 'released', discover: false })
await withEveryFeature('write', checkout, peer)
await peer.drain()
await peer.close()
execFileSync('tar', ['-czf', resolve(file), '--exclude', 'reserve', '--exclude', 'LOG', '-C', scratch, 'data'])
rmSync(scratch, { recursive: true })
