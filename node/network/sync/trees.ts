/**
 * Chooses, for each gossiped feed, the one friend that forwards it to this peer: its parent. The choices of all peers
 * form a tree from the feed's author, as in Plumtree (Leitao et al., 2007). The class has no clock or I/O of its own.
 * See docs/internals/store.md, "Gossip".
 */
import { limits } from '../../base/limits.ts'
import type { FeedId, PeerId } from '../../base/types.ts'
import { getOrAdd, setBounded } from '../../base/wire/maps.ts'

export interface TreesOptions {
  /** Returns the one-way delay to a friend. */
  delayMsTo(peer: PeerId): number
  /** Asks a friend to forward the feed (`graft`), or to stop (`prune`). */
  ask(peer: PeerId, type: 'graft' | 'prune', feed: FeedId): void
}

export interface GossipedBatch {
  feed: FeedId
  seq: number
  author: PeerId
}

/** A friend that has the feed. */
interface Source {
  /** The friend's distance from the author, as it has reported. */
  distanceMs: number
  /** Whether the friend has forwarded a batch since it was last pruned. */
  isSending: boolean
  prunedAt: number
  /** Until this time, the friend is not chosen for its distance, because it was late as the parent. */
  lateUntil: number
}

interface Tree {
  readonly sources: Map<PeerId, Source>
  author: PeerId | undefined
  parent: PeerId | undefined
  /** The newest batch that a parent has forwarded. */
  parentSeq: number
  /** Since when other friends have forwarded batches that the parent has not. */
  overtakenAt: number | undefined
  /** True until a parent has forwarded a batch. No batch is on its way then, so waiting is useless. */
  isOrphan: boolean
  activeAt: number
}

const unknown = Number.POSITIVE_INFINITY
/** The cost of passing through a peer, which stores a batch before it forwards it. About one slow sync (guess). */
const hopMs = 5
/** The last link counts more than the rest of a path, so that a batch crosses to a distant site less often (guess). */
const lastLinkWeight = 1.5
/** A new parent must be this much nearer, because each change costs a duplicate and measurements vary (guess). */
const nearerShare = 0.8

export class Trees {
  readonly #options: TreesOptions
  readonly #trees = new Map<FeedId, Tree>()

  constructor(options: TreesOptions) {
    this.#options = options
  }

  has(feed: FeedId): boolean {
    return this.#trees.has(feed)
  }

  /** Returns the time that a batch takes from its author to this peer, or infinity if that is unknown. */
  distanceMsOf(feed: FeedId): number {
    const tree = this.#trees.get(feed)
    if (tree?.parent === undefined) return unknown
    return sourceOf(tree, tree.parent).distanceMs + this.#options.delayMsTo(tree.parent) + hopMs
  }

  /** Returns how long to wait for the parent after another friend has reported a batch. */
  patienceMsOf(feed: FeedId): number {
    const tree = this.#trees.get(feed)
    if (tree?.parent === undefined || tree.isOrphan) return 0
    const distanceMs = this.distanceMsOf(feed)
    const lateMs = distanceMs === unknown ? 8 * this.#options.delayMsTo(tree.parent) : 2 * distanceMs
    return Math.min(limits.gossipPatienceMs + lateMs, limits.stallMs)
  }

  /** A friend has forwarded a batch. It may be a duplicate. */
  onGossip(peer: PeerId, { feed, seq, author }: GossipedBatch, now: number): void {
    const tree = this.#treeOf(feed)
    const source = sourceOf(tree, peer)
    tree.author = author
    tree.activeAt = now
    if (peer === author) this.onDistance(peer, feed, 0, now)
    if (tree.parent === undefined || this.#isOvertaken(feed, tree, now)) this.#adopt(feed, tree, peer)
    source.isSending = true
    if (peer === tree.parent) {
      tree.parentSeq = Math.max(tree.parentSeq, seq)
      tree.overtakenAt = undefined
      tree.isOrphan = false
    }
    // Another path is cut only once the parent has shown that it delivers.
    if (seq > tree.parentSeq) tree.overtakenAt ??= now
    else this.#pruneOthers(feed, tree, now)
  }

  /** A friend has reported its distance from the feed's author. */
  onDistance(peer: PeerId, feed: FeedId, distanceMs: number, now: number): void {
    const tree = this.#trees.get(feed)
    if (tree === undefined) return
    const source = sourceOf(tree, peer)
    source.distanceMs = distanceMs
    if (tree.parent === undefined || tree.parent === peer || now < source.lateUntil) return
    if (this.#costOf(tree, peer) < nearerShare * this.#costOf(tree, tree.parent)) this.#adopt(feed, tree, peer)
  }

  /** A friend has reported batch `seq`, which has not arrived within `patienceMsOf`. */
  onOverdue(peer: PeerId, feed: FeedId, seq: number, now: number): void {
    const tree = this.#treeOf(feed)
    // The parent has sent the head, and the body is being fetched.
    if (tree.parentSeq >= seq) return
    const isWaiting = tree.parent !== undefined && tree.isOrphan && now - tree.activeAt < limits.gossipPatienceMs
    if (isWaiting) return
    if (tree.parent !== undefined && tree.parent !== peer)
      sourceOf(tree, tree.parent).lateUntil = now + limits.gossipLateMs
    tree.activeAt = now
    this.#adopt(feed, tree, peer)
  }

  /** Replaces the friend at once in the trees of active feeds. An idle feed gets a parent with its next batch. */
  onLost(peer: PeerId, now: number): void {
    for (const [feed, tree] of this.#trees) {
      tree.sources.delete(peer)
      if (tree.parent !== peer) continue
      tree.parent = undefined
      tree.isOrphan = true
      const nearest = now - tree.activeAt < limits.gossipLateMs ? this.#nearestOf(tree) : undefined
      if (nearest !== undefined) this.#adopt(feed, tree, nearest)
    }
  }

  forget(feeds: readonly FeedId[]): void {
    for (const feed of feeds) this.#trees.delete(feed)
  }

  #treeOf(feed: FeedId): Tree {
    const known = this.#trees.get(feed)
    if (known !== undefined) return known
    const tree: Tree = {
      sources: new Map(),
      author: undefined,
      parent: undefined,
      parentSeq: 0,
      overtakenAt: undefined,
      isOrphan: true,
      activeAt: 0,
    }
    setBounded(this.#trees, feed, tree, limits.gossipTreesMax)
    return tree
  }

  #isOvertaken(feed: FeedId, { overtakenAt }: Tree, now: number): boolean {
    return overtakenAt !== undefined && now - overtakenAt > Math.max(limits.gossipPatienceMs, this.patienceMsOf(feed))
  }

  #costOf(tree: Tree, peer: PeerId): number {
    return sourceOf(tree, peer).distanceMs + lastLinkWeight * this.#options.delayMsTo(peer) + hopMs
  }

  #nearestOf(tree: Tree): PeerId | undefined {
    let nearest: PeerId | undefined
    for (const peer of tree.sources.keys())
      if (nearest === undefined || this.#costOf(tree, peer) < this.#costOf(tree, nearest)) nearest = peer
    return nearest
  }

  #adopt(feed: FeedId, tree: Tree, peer: PeerId): void {
    // The former parent was grafted, so it must be pruned even if it is silent now.
    if (tree.parent !== undefined) sourceOf(tree, tree.parent).isSending = true
    tree.parent = peer
    tree.overtakenAt = undefined
    sourceOf(tree, peer).prunedAt = Number.NEGATIVE_INFINITY
    // An author sends to all its friends anyway, because their confirmations should not wait for a detour.
    if (peer !== tree.author) this.#options.ask(peer, 'graft', feed)
  }

  #pruneOthers(feed: FeedId, tree: Tree, now: number): void {
    for (const [peer, source] of tree.sources) {
      if (!source.isSending || peer === tree.parent || peer === tree.author) continue
      source.isSending = false
      // Batches that were on their way arrive after a prune. Later ones show that the friend has forgotten it.
      if (now - source.prunedAt < limits.stallMs) continue
      source.prunedAt = now
      this.#options.ask(peer, 'prune', feed)
    }
  }
}

function sourceOf({ sources }: Tree, peer: PeerId): Source {
  return getOrAdd(sources, peer, newSource)
}

function newSource(): Source {
  return { distanceMs: unknown, isSending: false, prunedAt: Number.NEGATIVE_INFINITY, lateUntil: 0 }
}
