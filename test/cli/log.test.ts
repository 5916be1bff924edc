/** `grapevine log` as its users run it, one command after the other against a peer that runs. */
import * as assert from 'uvu/assert'
import { linesOf, Neighbourhood, ok } from '../helper/process.ts'
import { suite } from '../helper/suite.ts'

const test = suite('cli')

test(
  'records are appended to a log and read from the command line',
  async (tools) => {
    const peer = await new Neighbourhood(tools).up('only', ['--no-discovery'])
    const log = (...words: string[]) => peer.run(['log', ...words])
    await ok(log('create', 'names', '--json'))
    const [taken] = linesOf(
      (await ok(log('append', 'names', 'ann', '--key', 'admin', '--expect', 'none', '--json'))).stdout,
    )
    assert.equal(JSON.parse(taken ?? ''), { partition: 0, offset: 0 })
    const late = await log('append', 'names', 'bob', '--key', 'admin', '--expect', 'none')
    assert.equal([late.code, late.stderr.includes('key admin in log names has record 0')], [1, true])
    await ok(log('append', 'names', 'eve', 'joe', '--expect', '0'))
    assert.equal(linesOf((await ok(log('read', 'names', '--key', 'admin'))).stdout), ['ann'])
    const read = await ok(log('read', 'names', '--offset', '1', '--count', '2', '--json'))
    assert.equal(
      linesOf(read.stdout).map((line) => [JSON.parse(line).offset, JSON.parse(line).value]),
      [
        [1, 'eve'],
        [2, 'joe'],
      ],
    )
    assert.match((await ok(log('show', 'names'))).stdout.toString(), /IN-SYNC REPLICAS +RECORDS\n0 .* 1 +3\n/)
    const set = await ok(log('set', 'names', '--max-records', '100', '--compact', '--json'))
    assert.equal(JSON.parse(set.stdout.toString()), { retention: { maxRecords: 100 }, compact: true })
    assert.match(
      (await ok(log('set', 'names', '--max-records', 'none'))).stdout.toString(),
      /max records +-\ncompact +yes/,
    )
    assert.is((await log('delete', 'names')).code, 2)
    await ok(log('delete', 'names', '--yes'))
    assert.is((await ok(log('list', '--json'))).stdout.toString(), '[]\n')
  },
  { deadlineMs: 120_000 },
)

test(
  'a command handles the records of a log for a group, which then is shown, moved, given its dead letters again and deleted',
  async (tools) => {
    const peer = await new Neighbourhood(tools).up('only', ['--no-discovery'])
    const log = (...words: string[]) => peer.run(['log', ...words])
    await ok(log('create', 'jobs'))
    await ok(log('append', 'jobs', 'one', 'two', 'three'))
    const consume = (...words: string[]) => ok(log('consume', 'jobs', 'work', '--from', 'earliest', ...words))
    const shown = 'echo "$GRAPEVINE_TOPIC $GRAPEVINE_ID $GRAPEVINE_ATTEMPT $(cat)"'
    assert.equal(linesOf((await consume('--count', '2', '--exec', shown)).stdout), ['jobs 0/0 1 one', 'jobs 0/1 1 two'])
    assert.match(
      (await ok(peer.run(['group', 'show', 'jobs', 'work']))).stdout.toString(),
      /MISSED\n0 +- +2 +3 +1 +0\n/,
    )
    await ok(log('seek', 'jobs', 'work', '1', '--partition', '0'))
    const records = linesOf((await consume('--count', '2', '--json')).stdout).map((line) => JSON.parse(line))
    assert.equal(
      records.map(({ offset, value, attempt }) => [offset, value, attempt]),
      [
        [1, 'two', 1],
        [2, 'three', 1],
      ],
    )
    await ok(log('append', 'jobs', 'four'))
    await consume('--count', '1', '--max-receives', '1', '--exec', 'false')
    assert.equal(linesOf((await ok(log('dead', 'jobs', 'work'))).stdout), ['four'])
    assert.match((await log('redrive', 'jobs', 'wrok')).stderr, 'there is no group wrok on log jobs')
    assert.match((await ok(log('redrive', 'jobs', 'work'))).stderr, 'resent 1 dead letter')
    assert.equal(linesOf((await consume('--count', '1')).stdout), ['four'])
    await ok(log('delete', 'jobs', '--group', 'work'))
    assert.match((await peer.run(['group', 'show', 'jobs', 'work'])).stderr, 'there is no group work on jobs')
  },
  { deadlineMs: 120_000 },
)

test.run()
