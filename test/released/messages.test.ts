/** Members of the released version take each message of a group for what it is, or pass over it. */
import { execFileSync } from 'node:child_process'
import { symlinkSync } from 'node:fs'
import { join } from 'node:path'
import * as assert from 'uvu/assert'
import type { FeedId, GroupSettings, PeerId } from '../../node/base/types.ts'
import { encodeMessage, type GroupMessage } from '../../node/messaging/group/journal/message.ts'
import { Indexes } from '../../node/messaging/group/progress/indexes.ts'
import { suite } from '../helper/suite.ts'

const test = suite('released messages')
const root = join(import.meta.dirname, '../..')
const feed = '0123456789abcdef0123456789abcdef' as FeedId
const by = 'peer' as PeerId
const settings: GroupSettings = {
  type: 'shared',
  leaseMs: 5_000,
  visibilityMs: 30_000,
  maxReceives: 0,
  deadLetter: 'jobs.dead',
  quorum: false,
  keepInFlight: true,
  keepPlace: true,
  dropDead: true,
  keepDropped: true,
  strictPriority: true,
  maxLength: 5,
  maxBytes: 1_000,
  overflow: 'reject-publish',
}
const start = { since: 0, skip: {} }
const changes = [{ visibilityMs: 1_000 }, { maxReceives: 0 }, { deadLetter: 'failed' }].map((changed, time) => {
  return { settings: changed, time, by }
})

const messages: GroupMessage[] = [
  { type: 'open', settings, start, created: 1 },
  { type: 'change', settings: { keepInFlight: true, maxReceives: 0 }, time: 1 },
  { type: 'work', feeds: [[feed, [], [[1, 5, new Indexes(5)]]]], byReceipt: true },
  { type: 'wait', records: [[1, feed, 5, 60_000]], receipts: [[2, true]] },
  { type: 'wait', records: [[1, feed, 5, 0]] },
  { type: 'return', to: by, nacks: [[feed, 5, 1, 1, 0]], extensions: [], keepPlace: true },
  { type: 'return', to: by, nacks: [[feed, 5, 1, 1, 0]], extensions: [], rejected: true },
  {
    type: 'sum',
    opened: { settings, start, created: 1, by },
    changes,
    laterChanges: [
      { settings: { keepInFlight: true }, time: 4, by },
      { settings: { maxLength: 5 }, time: 5, by },
    ],
    terms: [],
    progress: { feeds: { [feed]: { all: 5, slots: [], purged: 5 } }, attempts: [] },
  },
]

const title = 'released members read what newer ones write to a group'
const archive = archiveOf('a641435')
if (archive === undefined) test.skip(title, 'the history of this clone does not have a641435')
else
  test(title, async ({ dir }) => {
    const path = dir()
    execFileSync('tar', ['-x', '-C', path], { input: archive })
    symlinkSync(join(root, 'node_modules'), join(path, 'node_modules'))
    const released = await import(join(path, 'node/group/notice.ts'))
    for (const message of messages)
      assert.is(released.decodeNotice(encodeMessage(message))?.type, message.type, JSON.stringify(message))
  })

function archiveOf(commit: string): Buffer | undefined {
  try {
    const args = ['archive', commit, 'node', 'package.json']
    return execFileSync('git', args, { cwd: root, maxBuffer: 2 ** 28, stdio: 'pipe' })
  } catch {
    return undefined
  }
}

test.run()
