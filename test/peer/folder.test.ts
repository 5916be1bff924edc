/** The data folder of a peer in the hands of its user: where it is, and which mesh may have it. */
import { chmodSync, existsSync, mkdirSync, renameSync, rmSync, symlinkSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import * as assert from 'uvu/assert'
import { createPeer, encodeInvite, type PeerOptions } from '../../node/index.ts'
import { refusal } from '../helper/refusal.ts'
import { suite } from '../helper/suite.ts'

const test = suite('peer')
const start = (data: string, options: PeerOptions = {}) => createPeer({ discover: false, data, ...options })

/** What is in the topics of a folder. */
async function topicsIn(data: string): Promise<[topic: string, records: number][]> {
  const peer = await start(data)
  const topics = await peer.topics()
  await peer.close()
  return topics.map(({ name, records }) => [name, records])
}

test('a peer stays in the folder that it was opened in when the program changes its directory', async ({
  dir,
  use,
}) => {
  const [shop, billing] = [dir(), dir()]
  // Another service, which has a folder of the same name.
  await (await start(join(billing, 'data'))).close()
  const before = process.cwd()
  use(() => process.chdir(before))
  process.chdir(shop)
  const opening = start('./data')
  process.chdir(billing)
  const peer = use(await opening)
  await peer.topic('orders').publish(1)
  assert.is((await peer.status()).data, join(shop, 'data'))
  await peer.close()
  assert.equal(await topicsIn(join(shop, 'data')), [['orders', 1]])
  assert.equal(await topicsIn(join(billing, 'data')), [])
})

test('a peer stays in the folder that it was opened in when a link on the way is pointed elsewhere', async ({
  dir,
  use,
}) => {
  const root = dir()
  const at = (name: string) => join(root, name)
  for (const release of ['one', 'two']) mkdirSync(at(release))
  await (await start(at('two/data'))).close()
  symlinkSync('one', at('current'))
  const peer = use(await start(at('current/data')))
  symlinkSync('two', at('next'))
  renameSync(at('next'), at('current'))
  await peer.topic('orders').publish(1)
  assert.is((await peer.status()).data, at('one/data'))
  await peer.close()
  assert.equal(await topicsIn(at('one/data')), [['orders', 1]])
  assert.equal(await topicsIn(at('two/data')), [])
})

test('a folder that cannot be used is refused with the reason', async ({ dir, use }) => {
  const root = dir()
  const at = (name: string) => join(root, name)
  writeFileSync(at('file'), 'text')
  symlinkSync('nowhere', at('link'))
  const wrong = await refusal(start(at('file')))
  assert.equal(
    [wrong.code, wrong.message],
    ['FolderInvalid', `${at('file')} is a file, not a directory. Choose another path.`],
  )
  assert.match((await refusal(start(at('link')))).message, 'a link to a folder that is not there')

  const data = at('data')
  await (await start(data)).close()
  for (const name of ['format', 'state/LOCK']) {
    chmodSync(join(data, name), 0)
    // Root may read all.
    if (process.geteuid?.() === 0) {
      for (const path of [root, data, join(data, 'state')]) chmodSync(path, 0o777)
      process.seteuid?.(65_534)
      use(() => process.seteuid?.(0))
    }
    const { code, message } = await refusal(start(data))
    assert.is(code, 'FolderInvalid')
    assert.match(message, /This user may not read and write all files in .*data/)
    process.seteuid?.(0)
    chmodSync(join(data, name), 0o600)
  }
})

/** A folder with a record, as a peer with these options leaves it. */
async function used(data: string, options: PeerOptions = {}): Promise<string> {
  const peer = await start(data, options)
  await peer.topic('orders').publish(1, { confirm: 0 })
  await peer.close()
  return data
}

const changes: [was: string | undefined, is: string | undefined, says: RegExp][] = [
  ['ours', undefined, /used with a cluster secret, and now with none.*GRAPEVINE_MESH.*changeMesh/],
  ['ours', 'theirs', /used with another cluster secret.*GRAPEVINE_MESH.*changeMesh/],
  [undefined, 'ours', /used with no cluster secret, and now with one.*Leave out the secret.*changeMesh/],
]
for (const [was, is, says] of changes) {
  test(`a folder with records of ${was ?? 'no'} mesh is not opened for ${is ?? 'none'}, unless that is said`, async ({
    dir,
  }) => {
    const data = await used(dir(), { mesh: was })
    const { code, message, data: about } = await refusal(start(data, { mesh: is }))
    assert.equal([code, about], ['MeshChanged', { folder: data }])
    assert.match(message, says)
    await (await start(data, { mesh: was })).close()
    await (await start(data, { mesh: is, changeMesh: true })).close()
    await (await start(data, { mesh: is })).close()
    assert.is((await refusal(start(data, { mesh: was }))).code, 'MeshChanged')
  })
}

test('the secret of an invite counts as one that is given', async ({ dir }) => {
  const invited = { join: [encodeInvite({ addresses: ['/ip4/127.0.0.1/tcp/1'], secret: 'ours' })] }
  const data = await used(dir(), invited)
  await (await start(data, { mesh: 'ours' })).close()
  assert.is((await refusal(start(data))).code, 'MeshChanged')
  assert.is((await refusal(start(await used(dir()), invited))).code, 'MeshChanged')
})

test('a folder without records goes with every mesh', async ({ dir }) => {
  const data = dir()
  for (const mesh of [undefined, 'ours', 'theirs', undefined]) await (await start(data, { mesh })).close()
  // As the file manager of macOS leaves it.
  mkdirSync(join(data, 'topics'))
  writeFileSync(join(data, 'topics/.DS_Store'), '')
  await (await start(data, { mesh: 'ours' })).close()
  await (await start(data)).close()
  await used(data)
  assert.is((await refusal(start(data, { mesh: 'ours' }))).code, 'MeshChanged')
})

test('a folder that was never marked belongs to the mesh that it is opened for next', async ({ dir }) => {
  const unmarked = async () => {
    const data = await used(dir(), { mesh: 'ours' })
    rmSync(join(data, 'state/mesh-hash'))
    return data
  }
  const data = await unmarked()
  await (await start(data, { mesh: 'theirs' })).close()
  assert.is((await refusal(start(data, { mesh: 'ours' }))).code, 'MeshChanged')
  // As it is left by a peer that was killed.
  const killed = await unmarked()
  writeFileSync(join(killed, 'mesh'), 'ours')
  assert.is((await refusal(start(killed))).code, 'MeshChanged')
  await (await start(killed, { mesh: 'ours' })).close()
  // As a peer does when it stops in order.
  rmSync(join(killed, 'mesh'))
  assert.is((await refusal(start(killed))).code, 'MeshChanged')
})

test('a mark that a full disk did not take is made by the next start', async ({ dir }) => {
  // Linux has a file to which every write finds the disk full.
  if (!existsSync('/dev/full')) return
  const data = dir()
  mkdirSync(join(data, 'state'))
  symlinkSync('/dev/full', join(data, 'state/mesh-hash.new'))
  await used(data, { mesh: 'ours' })
  rmSync(join(data, 'state/mesh-hash.new'), { force: true })
  await (await start(data, { mesh: 'ours' })).close()
  assert.is((await refusal(start(data))).code, 'MeshChanged')
})

test.run()
