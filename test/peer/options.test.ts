import * as assert from 'uvu/assert'
import { isError } from '../../node/base/errors.ts'
import { limits } from '../../node/base/limits.ts'
import { decodeInvite, encodeInvite } from '../../node/cluster/invite.ts'
import { checkPeerOptions, type PeerOptions } from '../../node/peer/options.ts'
import { suite } from '../helper/suite.ts'

const test = suite('options')

function refusal(options: unknown): { code: string; option: unknown; message: string } {
  try {
    checkPeerOptions(options as PeerOptions)
  } catch (error) {
    if (isError(error)) return { code: error.code, option: Object.values(error.data)[0], message: error.message }
    throw error
  }
  throw new Error(`${JSON.stringify(options)} was accepted`)
}

test('the defaults are a peer in memory that only this machine can reach', () => {
  assert.equal(checkPeerOptions(), {
    data: null,
    listen: ['/ip4/127.0.0.1/tcp/0'],
    announce: [],
    join: [],
    names: [],
    mesh: '',
    changeMesh: false,
    open: false,
    keep: 3,
    expectPeers: 1,
    neverDrop: false,
    temporary: false,
    strict: false,
    carry: [],
    allowPush: [],
    role: 'peer',
    discover: true,
    confirmTimeoutMs: 30_000,
    syncEveryMs: 0,
    retention: {},
    tracing: false,
    logLevel: 'silent',
    linkListen: [],
    linkAnnounce: [],
    link: [],
  })
  assert.equal(checkPeerOptions({ listen: [] }).listen, [], 'a peer may listen nowhere')
})

const wrong: [options: unknown, option: string][] = [
  [{ data: 5 }, 'data'],
  [{ data: '' }, 'data'],
  [{ syncEveryMs: -1 }, 'syncEveryMs'],
  [{ syncEveryMs: 0.5 }, 'syncEveryMs'],
  [{ listen: '/ip4/127.0.0.1/tcp/0' }, 'listen'],
  [{ listen: ['localhost:4001'] }, 'listen'],
  [{ join: [7] }, 'join'],
  [{ join: ['nowhere'] }, 'join'],
  [{ join: ['gv1-xxxx'] }, 'join'],
  [{ join: [encodeInvite({ addresses: ['nowhere'], secret: '' })] }, 'join'],
  [{ join: Array.from({ length: limits.joinsMax + 1 }, (_, i) => `/ip4/10.0.0.1/tcp/${i + 1}`) }, 'join'],
  [{ mesh: '' }, 'mesh'],
  [{ changeMesh: 'yes' }, 'changeMesh'],
  [{ open: 'yes' }, 'open'],
  [{ keep: -1 }, 'keep'],
  [{ keep: 1.5 }, 'keep'],
  [{ keep: 17 }, 'keep'],
  [{ carry: 'a' }, 'carry'],
  [{ role: 'boss' }, 'role'],
  [{ discover: 1 }, 'discover'],
  [{ confirmTimeoutMs: 0 }, 'confirmTimeoutMs'],
  [{ confirmTimeoutMs: Number.NaN }, 'confirmTimeoutMs'],
  [{ retention: { maxAgeMs: -5 } }, 'retention.maxAgeMs'],
  [{ retention: { maxBytes: 0.5 } }, 'retention.maxBytes'],
  [{ retention: { days: 5 } }, 'retention.days'],
  [{ retention: new Map([['maxAgeMs', 5]]) }, 'retention'],
  [{ retention: null }, 'retention'],
  [{ logLevel: 'loud' }, 'logLevel'],
  [{ colour: 'green' }, 'colour'],
  [new Map([['data', './data']]), 'options'],
  [new URLSearchParams({ data: './data' }), 'options'],
  [new Headers({ data: './data' }), 'options'],
  [[], 'options'],
  [null, 'options'],
  ['./data', 'options'],
]
test('a wrong option is refused in a sentence that names it', () => {
  for (const [options, option] of wrong) {
    const { code, option: named, message } = refusal(options)
    assert.equal([code, named], ['InvalidOption', option], JSON.stringify(options))
    assert.match(message, `\`${option}\``)
  }
  assert.is(refusal({ carry: ['a b'] }).code, 'InvalidTopic')
})

test('where an option is not known, those beside it are named', () => {
  const { message } = refusal({ retention: { maxAge: '30d' } })
  assert.is(message, 'option `retention.maxAge` is not known: the valid options are maxAgeMs, maxBytes')
  assert.match(refusal({ colour: 'green' }).message, 'the valid options are data, ')
})

test('listening beyond loopback asks for a secret, an invite or open', () => {
  const invite = encodeInvite({ addresses: ['/ip4/10.0.0.1/tcp/4001'], secret: 's' })
  for (const address of [
    '/ip4/0.0.0.0/tcp/0',
    '/ip4/192.168.1.5/tcp/4001',
    '/ip6/::/tcp/0',
    '/dns4/example.com/tcp/1',
  ]) {
    const listen = [address]
    const { code, option } = refusal({ listen })
    assert.equal([code, option], ['MeshOpen', address])
    checkPeerOptions({ listen, open: true })
    checkPeerOptions({ listen, mesh: 'secret' })
    checkPeerOptions({ listen, join: [invite] })
  }
  checkPeerOptions({ listen: ['/ip4/127.0.0.2/tcp/0', '/ip6/::1/tcp/0'] })
})

test('an invite without a secret is named where one is missing', () => {
  const invite = encodeInvite({ addresses: ['/ip4/127.0.0.1/tcp/4001'], secret: '' })
  const { code, message } = refusal({ listen: ['/ip4/0.0.0.0/tcp/0'], join: [invite] })
  assert.is(code, 'MeshOpen')
  assert.match(message, 'the invite has no secret')
})

test('an invite brings addresses and secret, and no second secret beside it', () => {
  const invite = { addresses: ['/ip4/10.0.0.1/tcp/4001', '/ip4/10.0.0.2/tcp/4001'], secret: 'tell nobody: ä' }
  const text = encodeInvite(invite)
  assert.match(text, /^gv1-[\w-]+$/)
  assert.equal(decodeInvite(text), invite)
  assert.is(decodeInvite('/ip4/10.0.0.1/tcp/1'), undefined)
  const { join, mesh } = checkPeerOptions({ join: [text, '/ip4/10.0.0.3/tcp/1'], mesh: invite.secret })
  assert.equal(join, [...invite.addresses, '/ip4/10.0.0.3/tcp/1'])
  assert.is(mesh, invite.secret)
  assert.is(refusal({ join: [text], mesh: 'other' }).option, 'join')
  assert.is(refusal({ join: [text.slice(0, -9)] }).option, 'join')
})

test('an announced address must be one that other peers can dial', () => {
  const host = '/ip4/203.0.113.40'
  for (const address of [host, `${host}/udp/5001`, `${host}/tcp/0`, `${host}/tcp/443/https`, '/ip4/0.0.0.0/tcp/5001'])
    assert.is(refusal({ announce: [address] }).option, 'announce')
  const announce = [
    `${host}/tcp/5001`,
    '/ip6/2001:db8::1/tcp/80/ws',
    '/dns4/example.org/tcp/443/tls/ws',
    '/dns/example.org/tcp/443/wss',
  ]
  assert.equal(checkPeerOptions({ announce }).announce, announce)
})

test('production turns on the safety options, and needs a secret and a disk', () => {
  const given = { production: true, data: 'data', mesh: 'secret' }
  const { neverAlone, neverDrop, expectPeers } = checkPeerOptions(given)
  assert.equal([neverAlone, neverDrop, expectPeers], [true, true, 3])
  assert.is(checkPeerOptions({ ...given, expectPeers: 1 }).expectPeers, 1)
  for (const wrong of [{ data: null }, { mesh: undefined }, { neverAlone: false }, { neverDrop: false }])
    assert.throws(() => checkPeerOptions({ ...given, ...wrong }), /option `production`/)
})

test.run()
