import * as assert from 'uvu/assert'
import { limits } from '../../../node/base/limits.ts'
import { Trees } from '../../../node/network/sync/trees.ts'
import { suite } from '../../helper/suite.ts'

const test = suite('the tree of a feed')
const feed = 'feed'

function treesOf(delaysMs = {}) {
  const asked: string[] = []
  const trees = new Trees({
    delayMsTo: (peer) => delaysMs[peer] ?? 10,
    ask: (peer, type) => asked.push(`${type} ${peer}`),
  })
  const gossip = (peer, seq, now = 0) => trees.onGossip(peer, { feed, seq, author: 'author' }, now)
  return { trees, gossip, asked: () => asked.splice(0) }
}

test('the first friend to forward a batch becomes the parent, and each other one is pruned once', () => {
  const { gossip, asked } = treesOf()
  for (const seq of [1, 2]) for (const peer of ['ann', 'bob', 'cy']) gossip(peer, seq)
  assert.equal(asked(), ['graft ann', 'prune bob', 'prune cy'])
  gossip('bob', 2, limits.stallMs)
  assert.equal(asked(), ['prune bob'], 'it has forgotten the prune')
})

test('a friend that overtakes the parent is pruned only when the parent delivers too', () => {
  const { gossip, asked } = treesOf()
  gossip('ann', 1)
  gossip('bob', 2)
  assert.equal(asked(), ['graft ann'])
  gossip('ann', 2)
  assert.equal(asked(), ['prune bob'])
})

test('a parent that stays overtaken is replaced', () => {
  const { gossip, asked } = treesOf()
  gossip('ann', 1)
  gossip('bob', 2, 1_000)
  gossip('bob', 3, 2_000)
  assert.equal(asked(), ['graft ann', 'graft bob', 'prune ann'])
})

test('the author replaces a parent, and is neither grafted nor pruned', () => {
  const { trees, gossip, asked } = treesOf()
  gossip('ann', 1)
  gossip('author', 1)
  assert.equal(asked(), ['graft ann', 'prune ann'])
  assert.is(trees.distanceMsOf(feed), 15)
})

test('a much nearer friend becomes the parent, and the old parent serves until the new one delivers', () => {
  const { trees, gossip, asked } = treesOf()
  gossip('ann', 1)
  trees.onDistance('ann', feed, 100, 0)
  trees.onDistance('bob', feed, 90, 0)
  assert.equal(asked(), ['graft ann'])
  trees.onDistance('cy', feed, 20, 0)
  gossip('ann', 2)
  assert.equal(asked(), ['graft cy'])
  gossip('cy', 2)
  assert.equal(asked(), ['prune ann'])
})

test('a peer prefers a friend at its own site to a second crossing from the distant site', () => {
  const { trees, gossip, asked } = treesOf({ far: 100, near: 1 })
  gossip('far', 1)
  trees.onDistance('far', feed, 5, 0)
  trees.onDistance('near', feed, 110, 0)
  assert.equal(asked(), ['graft far', 'graft near'])
})

test('a lost parent is replaced at once by the nearest friend, unless the feed is idle', () => {
  const { trees, gossip, asked } = treesOf()
  gossip('ann', 1)
  for (const [peer, ms] of Object.entries({ ann: 20, bob: 60, cy: 40 })) trees.onDistance(peer, feed, ms, 0)
  assert.ok(trees.patienceMsOf(feed) > 0)
  trees.onLost('ann', 0)
  assert.equal(asked(), ['graft ann', 'graft cy'])
  assert.is(trees.patienceMsOf(feed), 0)
  trees.onLost('cy', limits.gossipLateMs)
  assert.equal(asked(), [])
})

test('a late parent is replaced by the friend that has the batch, and does not return at once for its distance', () => {
  const { trees, gossip, asked } = treesOf()
  gossip('ann', 1)
  trees.onOverdue('bob', feed, 1, 1_000)
  assert.equal(asked(), ['graft ann'], 'the parent has sent that head')
  trees.onOverdue('bob', feed, 2, 1_000)
  trees.onDistance('ann', feed, 1, 2_000)
  assert.equal(asked(), ['graft bob'])
  trees.onDistance('ann', feed, 1, 1_000 + limits.gossipLateMs)
  assert.equal(asked(), ['graft ann'])
})

test('only a limited number of trees is kept', () => {
  const { trees } = treesOf()
  for (let at = 0; at <= limits.gossipTreesMax; at++) trees.onOverdue('ann', `feed ${at}`, 1, 0)
  assert.equal([trees.has('feed 0'), trees.has('feed 1')], [false, true])
})

test.run()
