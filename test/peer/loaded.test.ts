/** An embedded peer pays nothing for what it does not serve or use: no file of it is loaded. */
import { execFileSync } from 'node:child_process'
import { join } from 'node:path'
import { pathToFileURL } from 'node:url'
import * as assert from 'uvu/assert'
import { suite } from '../helper/suite.ts'

const test = suite('peer')
const node = join(import.meta.dirname, '../../node')

/** The files of `node/` that a program loads, and packages by their names. */
function loadedBy(program: string): string[] {
  const hook = `
    import { registerHooks } from 'node:module'
    registerHooks({ load(url, context, next) { console.log(url); return next(url, context) } })`
  const door = JSON.stringify(pathToFileURL(join(node, 'index.ts')).href)
  const args = ['--import', `data:text/javascript,${encodeURIComponent(hook)}`, '--input-type=module', '--eval']
  const out = execFileSync(process.execPath, [...args, `const grapevine = await import(${door}); ${program}`])
  return out
    .toString()
    .split('\n')
    .map((url) =>
      url
        .replace(/^.*\/node\/((?:messaging\/|storage\/)?\w+)\/.*$/, 'node/$1')
        .replace(/^.*\/node_modules\/((@[^/]+\/)?[^/]+).*$/, '$1'),
    )
}

test('a peer that serves nothing loads neither the local API nor its client, nor any other protocol', () => {
  const peer = loadedBy('await (await grapevine.createPeer({ discover: false })).close(); process.exit()')
  assert.ok(peer.includes('node/messaging/group') && peer.includes('libp2p'))
  for (const unused of [
    'node/gateway',
    'node/client',
    'ws',
    'fastify',
    'prom-client',
    'node/messaging/schema',
    'avsc',
    'ajv',
    'protobufjs',
  ])
    assert.not(peer.includes(unused), unused)
  const door = loadedBy('process.exit()')
  for (const unused of ['node/gateway', 'node/client', 'node/storage/store', 'libp2p', 'ws'])
    assert.not(door.includes(unused), unused)
})

test('a client of the local API loads no transport of libp2p', () => {
  const client = loadedBy(`await grapevine.connectPeer({ api: '127.0.0.1:0', token: '' }).catch(() => process.exit())`)
  assert.ok(client.includes('node/client'))
  for (const unused of ['@libp2p/tcp', '@libp2p/noise', 'sodium-native']) assert.not(client.includes(unused), unused)
})

test.run()
