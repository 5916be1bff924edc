import { execFile } from 'node:child_process'
import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { promisify } from 'node:util'
import * as assert from 'uvu/assert'
import { type Library, supportedVersions } from '../../../node/network/host/library.ts'
import { suite } from '../../helper/suite.ts'
import type { Change } from './changed.ts'

const test = suite('host/library')
const changed = join(import.meta.dirname, 'changed.ts')

async function startWith(change: Change): Promise<string> {
  const { stdout } = await promisify(execFile)(process.execPath, [changed, JSON.stringify(change)])
  return stdout
}

test('a host starts with the libraries that are here', async () => {
  assert.is(await startWith({ library: '@libp2p/noise', word: 'no such word', other: '' }), 'it started')
})

const cases: [library: Library, word: string, other: string, lacks: string][] = [
  ['@chainsafe/libp2p-gossipsub', 'handleReceivedRpc', 'onRpc', 'lacks `handleReceivedRpc`'],
  ['libp2p', 'getAddressesWithMetadata', 'getAll', 'lacks `addressManager.getAddressesWithMetadata`'],
  ['@libp2p/noise', 'staticKey', 'ownKey', 'lacks `staticKey.publicKey`'],
  ['@libp2p/noise', 'this.handshake', 'this.shaken', 'lacks `handshake.encrypt`'],
  ['@libp2p/noise', 'identitySig', 'signature', 'lacks `handshake.payload.identitySig`'],
  ['@libp2p/yamux', '_newStream', 'openStream', 'lacks `_newStream`'],
  ['@libp2p/yamux', 'recvWindowCapacity', 'room', 'lacks `recvWindowCapacity`'],
  ['@libp2p/utils', 'dispatchReadBuffer', 'handOn', 'lacks `dispatchReadBuffer`'],
  ['@libp2p/utils', 'onData', 'take', 'lacks `onData`'],
  ['@libp2p/websockets', '_connect', 'open', 'lacks `_connect`'],
  ['@libp2p/circuit-relay-v2', 'stopHop', 'endHop', 'lacks `stopHop`'],
  ['@libp2p/circuit-relay-v2', 'relayFilter', 'refused', 'lacks `reservationStore.relayFilter`'],
]

for (const [library, word, other, lacks] of cases) {
  test(`where ${library} ${lacks} the host fails, and the error names the versions`, async () => {
    const said = await startWith({ library, word, other })
    assert.match(said, `${library} is here in version ${installed(library)}, which ${lacks}`)
    assert.match(said, `npm install ${library}@${supportedVersions[library]}`)
  })
}

function installed(library: Library): string {
  const path = join(import.meta.dirname, '../../../node_modules', library, 'package.json')
  return JSON.parse(readFileSync(path, 'utf8')).version
}

test('the versions that errors name are those of package.json', () => {
  const { devDependencies } = JSON.parse(readFileSync(join(import.meta.dirname, '../../../package.json'), 'utf8'))
  for (const [library, version] of Object.entries(supportedVersions))
    assert.match(devDependencies[library], version, library)
})

test.run()
