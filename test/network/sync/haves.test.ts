import * as assert from 'uvu/assert'
import { limits } from '../../../node/base/limits.ts'
import { decodeFrame } from '../../../node/base/wire/frame.ts'
import { Haves } from '../../../node/network/sync/haves.ts'
import { handClock } from '../../helper/clock.ts'
import { suite } from '../../helper/suite.ts'

const test = suite('reports of grown feeds')

function havesOf(names: string[]) {
  const clock = handClock()
  const sent: { to: string; bytes: Uint8Array }[] = []
  const all = names.map((peer) => ({
    link: { peer, send: (bytes) => sent.push({ to: peer, bytes }) },
    comparison: { holds: () => peer !== 'outsider' },
  }))
  const haves = new Haves({ clock, friends: { all: () => [...all] }, distanceMsOf: () => 7 })
  const grow = (feed: number, seq: number, topic = 'news') =>
    haves.onGrown({ feed: feed.toString(16).padStart(32, '0'), author: 'author', fields: { topic, seq } })
  const next = () => {
    clock.pass(limits.gossipHaveMs)
    return sent.splice(0)
  }
  return { grow, next }
}

test('the friends that hold the topic are told in turn, each only the newest batch, and then nothing more', () => {
  const { grow, next } = havesOf(['author', 'ann', 'outsider', 'bob'])
  const told = () => next().map(({ to, bytes }) => `${to} ${decodeFrame(bytes).entries.map(({ last }) => last)}`)
  grow(1, 1)
  grow(1, 2)
  assert.equal(told(), ['ann 2'])
  grow(1, 3)
  assert.equal([told(), told(), told(), told()], [['bob 3'], ['ann 3'], [], []])
})

test('many feeds with long names fit into frames that a friend accepts', () => {
  const { grow, next } = havesOf(['ann'])
  for (let feed = 0; feed < limits.gossipTreesMax + 10; feed++) grow(feed, 1, 'x'.repeat(249))
  const frames = next()
  assert.ok(frames.every(({ bytes }) => bytes.length < limits.frameBytesMax / 2))
  assert.is(frames.flatMap(({ bytes }) => decodeFrame(bytes).entries).length, limits.gossipTreesMax)
})

test.run()
