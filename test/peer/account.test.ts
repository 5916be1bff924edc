/** Peers that are given no cluster secret: whom they meet, whom they keep out, and who can read their files. */
import { chmodSync, readdirSync, readFileSync, rmSync, statSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import * as assert from 'uvu/assert'
import {
  connectPeer,
  createBackup,
  createPeer,
  encodeInvite,
  type Peer,
  type PeerOptions,
  restoreBackup,
  startGateway,
} from '../../node/index.ts'
import { refusal } from '../helper/refusal.ts'
import { suite, type TestTools } from '../helper/suite.ts'
import { until } from '../helper/until.ts'

const test = suite('account')
const secretOf = async (peer: Peer) => (await peer.secret.status()).secret
const friendsOf = async (peer: Peer) => (await peer.friends()).map(({ id }) => id).sort()
const addressesOf = async (peer: Peer) => (await peer.status()).addresses
const troublesOf = async (peer: Peer, type: string) => (await peer.status()).troubles.filter((it) => it.type === type)
const modeOf = (path: string) => statSync(path).mode & 0o777

function setVariables({ use }: TestTools, variables: Record<string, string>): void {
  for (const [name, value] of Object.entries(variables)) {
    const before = process.env[name]
    use(() => (before === undefined ? delete process.env[name] : Object.assign(process.env, { [name]: before })))
    process.env[name] = value
  }
}

/** The peers that start from now on belong to a new account. Returns the path of its secret. */
function newAccount(tools: TestTools): string {
  const home = tools.dir()
  setVariables(tools, { XDG_DATA_HOME: home, XDG_RUNTIME_DIR: home })
  return join(home, 'grapevine/.account-secret')
}

async function start({ use }: TestTools, options: PeerOptions = {}): Promise<Peer> {
  return use(await createPeer({ logLevel: 'silent', ...options }))
}

/** Returns the directory of a stopped cluster of one, which has a record in `topic`. */
async function stored(tools: TestTools, topic: string, options: PeerOptions = {}): Promise<string> {
  const data = tools.dir()
  const peer = await start(tools, { data, discover: false, ...options })
  await peer.topic(topic).publish(1)
  await peer.close()
  return data
}

test('peers of one account that start together find each other, and keep out other accounts', async (tools) => {
  const file = newAccount(tools)
  const [a, b] = await Promise.all([start(tools, { data: tools.dir() }), start(tools, { data: tools.dir() })])
  await until(async () => (await friendsOf(a)).includes(b.id))
  assert.equal([(await a.status()).mesh, modeOf(file)], ['account', 0o600])

  for (const open of [false, true]) {
    newAccount(tools)
    const stranger = await start(tools, { join: await addressesOf(a), open })
    await until(async () => (await stranger.status()).joins[0]?.state === 'failing')
    assert.equal([await friendsOf(stranger), await friendsOf(a)], [[], [b.id]])
  }
})

test('a directory keeps its secret after a move or a restore, and gives it to an account without one', async (tools) => {
  const first = newAccount(tools)
  const data = await stored(tools, 'orders')
  const secret = readFileSync(first, 'utf8').trim()
  newAccount(tools)
  const moved = await start(tools, { data })
  assert.equal([await secretOf(moved), await secretOf(await start(tools))], [secret, secret])

  const [file, copy] = [join(tools.dir(), 'backup'), tools.dir()]
  await createBackup({ peer: moved, file })
  newAccount(tools)
  assert.is.not(await secretOf(await start(tools)), secret)
  chmodSync(copy, 0o755)
  await restoreBackup({ file, data: copy })
  assert.equal([modeOf(file), modeOf(copy)], [0o600, 0o700])
  assert.is(await secretOf(await start(tools, { data: copy, discover: false })), secret)
})

test('a cluster that had no secret forms again with the secret of the account', async (tools) => {
  newAccount(tools)
  const folders = [tools.dir(), tools.dir()]
  const startAll = (open: boolean) => Promise.all(folders.map((data) => start(tools, { data, open })))
  const before = await startAll(true)
  for (const peer of before) await until(async () => (await peer.peers()).length === 2)
  await before[0]?.topic('orders').publish(1)
  for (const peer of before) await peer.close()
  const [a, b] = (await startAll(false)) as [Peer, Peer]
  await until(async () => (await friendsOf(a)).includes(b.id))
  assert.is((await a.status()).mesh, 'account')
})

test('separate clusters of one account stay apart, even beside a new peer, until one joins the other', async (tools) => {
  newAccount(tools)
  const [shopData, testData] = [await stored(tools, 'orders'), await stored(tools, 'trials')]
  const [shop, trial] = [await start(tools, { data: shopData }), await start(tools, { data: testData })]
  const application = await start(tools)
  await until(async () => (await friendsOf(application)).length > 0)
  for (const peer of [shop, trial]) await until(async () => (await troublesOf(peer, 'cluster-apart')).length === 1)
  assert.match(JSON.stringify(await troublesOf(trial, 'cluster-apart')), `--join ${(await addressesOf(shop))[0]}`)
  assert.is((await friendsOf(application)).length, 1)
  assert.not.ok((await friendsOf(shop)).includes(trial.id))

  await trial.close()
  const joined = await start(tools, { data: testData, join: await addressesOf(shop) })
  await until(async () => (await shop.peers()).some(({ id }) => id === joined.id))
  await until(async () => (await troublesOf(shop, 'cluster-apart')).length === 0)
})

test('without a private place for the secret of the account, each peer has its own', async (tools) => {
  const file = newAccount(tools)
  const exposed = await secretOf(await start(tools))
  chmodSync(file, 0o644)
  assert.is.not(await secretOf(await start(tools)), exposed)

  setVariables(tools, { XDG_DATA_HOME: join(file, 'below-a-file') })
  const data = tools.dir()
  const own = await start(tools, { data })
  const secret = await secretOf(own)
  assert.match(secret ?? '', /^[\w-]{43}$/)
  assert.is.not(await secretOf(await start(tools)), secret)
  await own.close()
  assert.is(await secretOf(await start(tools, { data })), secret)
})

test('a damaged secret is never used', async (tools) => {
  const file = newAccount(tools)
  const data = await stored(tools, 'orders')
  const secret = readFileSync(file, 'utf8').trim()
  for (const text of ['', 'abc\n', '\0'.repeat(44)]) {
    writeFileSync(file, text)
    assert.match((await refusal(createPeer())).message, /is damaged. Delete the file/)
  }
  rmSync(file)
  await (await start(tools, { data })).close()
  const mark = join(data, 'state/mesh-hash')
  writeFileSync(mark, readFileSync(mark, 'utf8').replace(secret, 'A'.repeat(43)))
  assert.is(await secretOf(await start(tools, { data })), secret)
})

test('a data directory is private, also if it was open to others', async (tools) => {
  newAccount(tools)
  const data = join(tools.dir(), 'new')
  await (await start(tools, { data })).close()
  const folders = readdirSync(data, { withFileTypes: true }).filter((entry) => entry.isDirectory())
  const paths = [data, ...folders.map(({ name }) => join(data, name))]
  assert.equal(new Set(paths.map(modeOf)), new Set([0o700]))
  for (const path of paths) chmodSync(path, 0o755)
  await start(tools, { data })
  assert.equal(new Set(paths.map(modeOf)), new Set([0o700]))

  const foreign = tools.dir()
  writeFileSync(join(foreign, 'notes.txt'), '')
  chmodSync(foreign, 0o755)
  assert.equal([(await refusal(createPeer({ data: foreign }))).code, modeOf(foreign)], ['FolderInvalid', 0o755])
})

test('createPeer reads GRAPEVINE_MESH, unless an option has a secret', async (tools) => {
  newAccount(tools)
  const server = await start(tools, { data: tools.dir(), mesh: 'of the server' })
  const other = await start(tools, { data: tools.dir(), mesh: 'another' })
  setVariables(tools, { GRAPEVINE_MESH: 'of the server' })
  const application = await start(tools)
  await until(async () => (await friendsOf(application)).includes(server.id))
  await application.queue('jobs').send('invoice 7')
  await application.close()
  assert.is((await server.queue('jobs').receive({ waitMs: 10_000 }))[0]?.value, 'invoice 7')

  const invite = encodeInvite({ addresses: await addressesOf(other), secret: 'another' })
  for (const options of [{ mesh: 'another' }, { join: [invite] }]) {
    const peer = await start(tools, options)
    await until(async () => (await friendsOf(peer)).includes(other.id))
  }
})

test('connectPeer reads the variables of the command, unless an option says otherwise', async (tools) => {
  const peer = await start(tools, { discover: false })
  const { address: api, token } = tools.use(await startGateway({ peer }))
  const idOf = async (options = {}) => tools.use(await connectPeer(options)).id
  assert.is((await refusal(startGateway({ peer, token: '' }))).code, 'InvalidOption')

  const data = tools.dir()
  writeFileSync(join(data, 'peer.json'), JSON.stringify({ api }))
  writeFileSync(join(data, 'token'), token)
  setVariables(tools, { GRAPEVINE_DATA: data })
  assert.is(await idOf(), peer.id)

  setVariables(tools, { GRAPEVINE_DATA: '', GRAPEVINE_TOKEN: token })
  assert.is(await idOf({ api }), peer.id)

  await peer.users.add('oncall', { password: 'garden-hose', administrator: true })
  setVariables(tools, { GRAPEVINE_API: `oncall@${api}`, GRAPEVINE_PASSWORD: 'garden-hose', GRAPEVINE_TOKEN: '' })
  assert.is(await idOf(), peer.id)
  assert.is((await refusal(idOf({ password: 'wrong' }))).code, 'ApiFailed')
})

test.run()
