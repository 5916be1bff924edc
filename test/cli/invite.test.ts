import * as assert from 'uvu/assert'
import { decodeInvite } from '../../node/index.ts'
import { type CommandResult, Neighbourhood, ok } from '../helper/process.ts'
import { suite } from '../helper/suite.ts'

const test = suite('cli')
const alone = ['--no-discovery']
const secretIn = ({ stdout }: CommandResult) => decodeInvite(stdout.toString().trim())?.secret

test(
  'an invite has the secret of the peer that it leads to, or says why it has none',
  async (tools) => {
    const here = new Neighbourhood(tools)
    const theirs = { env: { GRAPEVINE_MESH: 'theirs' } }
    const open = await here.up('open', [...alone, '--open'])
    const without = await ok(here.start(['invite', '--data', open.data], undefined, theirs).ended)
    assert.is(secretIn(without), '')
    assert.match(without.stderr, /started with --open.*\n.*this machine only.*--change-mesh.*GRAPEVINE_MESH/)

    const usual = await here.up('usual', alone)
    const invited = await ok(here.start(['invite', '--data', usual.data], undefined, theirs).ended)
    assert.match(secretIn(invited) ?? '', /^[\w-]{43}$/)
    assert.is(secretIn(invited), (await usual.client.secret.status()).secret)

    const ours = await here.up('ours', [...alone, '--mesh', 'ours'])
    assert.is(secretIn(await ok(here.start(['invite', '--data', ours.data], undefined, theirs).ended)), 'ours')

    const inMemory = await here.up('memory', [...alone, '--ephemeral', '--mesh', 'ours'])
    const unknown = await inMemory.run(['invite'])
    assert.is(unknown.code, 2)
    assert.match(unknown.stderr, 'cannot read the cluster secret of the peer: set it in GRAPEVINE_MESH')
    assert.is(secretIn(await ok(inMemory.run(['invite', '--mesh', 'ours']))), 'ours')
  },
  { deadlineMs: 90_000 },
)

test.run()
