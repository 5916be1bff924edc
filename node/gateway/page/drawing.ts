/** Draws the peers and their connections on a canvas. Moving dots stand for records in transit. */
import ForceGraph from 'force-graph'
import { meshEveryMs, peerLabel, type SeenPeer } from './cluster.ts'
import { ms } from './text.ts'

interface Node {
  id: string
  peer: SeenPeer
  x?: number
  y?: number
}

interface Link {
  source: string | Node
  target: string | Node
  isBack: boolean
  rttMs: number | undefined
  batches: number
}

/** The maximum number of dots on one line. More dots would hide the line. */
const dropsMax = 6
/** If the cluster has more peers than this, their names appear only after zooming in. */
const namedMax = 60
/**
 * The length of the line between two peers is `lineSum` divided by the number of peers, so that a large cluster fits
 * the canvas. The length is at least `lineMin` and at most `lineMax`.
 */
const lineMax = 170
const lineMin = 60
const lineSum = 1_700
const fitAfterMs = [100, 700, 1_500]

export class Drawing {
  readonly #graph: ForceGraph<Node, Link>
  readonly #place: HTMLElement
  readonly #resize: ResizeObserver
  readonly #nodes = new Map<string, Node>()
  readonly #links = new Map<string, Link>()
  readonly #drops = new Set<ReturnType<typeof setTimeout>>()
  #colors = colorsOf(document.documentElement)
  #carried = ''
  #self = ''
  #isFitted = false

  constructor(place: HTMLElement, onChoose: (id: string) => void) {
    this.#place = place
    this.#graph = new ForceGraph<Node, Link>(place)
      // Show the peer's id instead of its name. A name could contain HTML, and the library does not escape the label.
      .nodeLabel(({ peer }) => `${peer.id}, ${peer.friends.length} connections`)
      .linkLabel(({ rttMs }) => ms(rttMs))
      .nodeCanvasObject((node, context, scale) => this.#paint(node, context, scale))
      .nodePointerAreaPaint((node, color, context) => {
        context.fillStyle = color
        context.beginPath()
        context.arc(node.x ?? 0, node.y ?? 0, 9, 0, 2 * Math.PI)
        context.fill()
      })
      .linkColor(({ isBack }) => (isBack ? 'rgba(0,0,0,0)' : this.#colors.line))
      .linkWidth(({ isBack }) => (isBack ? 0 : 1))
      .linkDirectionalParticleColor(() => this.#colors.drop)
      .linkDirectionalParticleWidth(4)
      .linkDirectionalParticleSpeed(0.02)
      // Limit the zoom, because otherwise a cluster of two peers would be enlarged to fill the canvas.
      .maxZoom(2)
      .onNodeClick(({ id }) => onChoose(id))
      .cooldownTime(4_000)
      .onEngineStop(() => this.#fit())
    this.#graph.d3Force('charge')?.strength?.(-160)
    this.#resize = new ResizeObserver(() => this.#size())
    this.#resize.observe(place)
    this.#size()
    matchMedia('(prefers-color-scheme: dark)').addEventListener('change', this.#recolor)
    addEventListener('theme', this.#recolor)
  }

  /** The first entry of `peers` is the peer that serves the console. */
  show(peers: readonly SeenPeer[]): void {
    this.#self = peers[0]?.id ?? ''
    const before = [...this.#nodes.keys(), ...this.#links.keys()].join()
    const here = new Set<string>(peers.map(({ id }) => id))
    for (const id of this.#nodes.keys()) if (!here.has(id)) this.#nodes.delete(id)
    for (const peer of peers) {
      const node = this.#nodes.get(peer.id) ?? { id: peer.id, peer }
      node.peer = peer
      this.#nodes.set(peer.id, node)
    }
    const kept = new Set<string>()
    for (const { id, friends } of peers)
      for (const friend of friends) {
        if (!here.has(friend.id)) continue
        const key = `${friend.id} ${id}`
        kept.add(key)
        kept.add(`${id} ${friend.id}`)
        const link = this.#linkOf(friend.id, id)
        this.#linkOf(id, friend.id)
        const came = friend.batches - link.batches
        if (came > 0 && link.batches >= 0) this.#travel(link, came)
        link.batches = friend.batches
        link.rttMs = friend.rttMs
      }
    for (const key of this.#links.keys()) if (!kept.has(key)) this.#links.delete(key)
    if ([...this.#nodes.keys(), ...this.#links.keys()].join() === before) return
    this.#isFitted = false
    this.#fitSoon()
    this.#graph.d3Force('link')?.distance?.(Math.max(lineMin, Math.min(lineMax, lineSum / this.#nodes.size)))
    this.#graph.graphData({ nodes: [...this.#nodes.values()], links: [...this.#links.values()] })
  }

  light(topic: string): void {
    this.#carried = topic
  }

  end(): void {
    this.#resize.disconnect()
    matchMedia('(prefers-color-scheme: dark)').removeEventListener('change', this.#recolor)
    removeEventListener('theme', this.#recolor)
    for (const drop of this.#drops) clearTimeout(drop)
    this.#graph._destructor()
  }

  #linkOf(from: string, to: string): Link {
    const key = `${from} ${to}`
    const known = this.#links.get(key)
    if (known !== undefined) return known
    const link = { source: from, target: to, isBack: this.#links.has(`${to} ${from}`), rttMs: undefined, batches: -1 }
    this.#links.set(key, link)
    return link
  }

  /**
   * Animates dots along a link, one dot per batch. `came` is the number of batches that have arrived since the last
   * poll. The dots are spread evenly over the time until the next poll.
   */
  #travel(link: Link, came: number): void {
    if (matchMedia('(prefers-reduced-motion: reduce)').matches) return
    const drops = Math.min(came, dropsMax)
    for (let i = 0; i < drops; i++) {
      const drop = setTimeout(
        () => {
          this.#drops.delete(drop)
          if (typeof link.source === 'object') this.#graph.emitParticle(link)
        },
        (i * meshEveryMs) / drops,
      )
      this.#drops.add(drop)
    }
  }

  #paint({ id, peer, x = 0, y = 0 }: Node, context: CanvasRenderingContext2D, scale: number): void {
    const { colors, isNamed } = { colors: this.#colors, isNamed: this.#nodes.size <= namedMax || scale > 2 }
    const isSelf = id === this.#self
    const carries =
      this.#carried !== '' && peer.topics.some(({ name, held }) => name === this.#carried && held === 'carry')
    context.globalAlpha = peer.missed !== undefined ? 0.35 : 1
    context.beginPath()
    // The minimum radius keeps peers visible in a large cluster.
    const radius = Math.max(peer.role === 'guest' ? 4 : 7, (isSelf ? 5 : 3) / scale)
    context.arc(x, y, radius, 0, 2 * Math.PI)
    context.fillStyle = carries
      ? colors.carrier
      : isSelf
        ? colors.self
        : peer.role === 'guest'
          ? colors.guest
          : colors.peer
    context.fill()
    if (isNamed) {
      context.font = `${12 / scale}px system-ui, sans-serif`
      context.textAlign = 'center'
      context.textBaseline = 'top'
      context.fillStyle = colors.text
      context.fillText(peerLabel(id), x, y + radius + 2)
    }
    context.globalAlpha = 1
  }

  #size(): void {
    this.#graph.width(this.#place.clientWidth).height(this.#place.clientHeight)
    this.#isFitted = false
    this.#fitSoon()
  }

  /** Fits the drawing to the canvas several times, because the peers keep moving until the layout has settled. */
  #fitSoon(): void {
    for (const ms of fitAfterMs) {
      const fitting = setTimeout(() => {
        this.#drops.delete(fitting)
        this.#graph.zoomToFit(200, 40)
      }, ms)
      this.#drops.add(fitting)
    }
  }

  #fit(): void {
    if (this.#isFitted) return
    this.#isFitted = true
    this.#graph.zoomToFit(300, 40)
  }

  #recolor = () => {
    this.#colors = colorsOf(document.documentElement)
  }
}

function colorsOf(element: Element) {
  const style = getComputedStyle(element)
  const of = (name: string) => style.getPropertyValue(`--${name}`).trim()
  return {
    text: of('text'),
    line: of('line'),
    peer: of('peer'),
    self: of('self'),
    guest: of('guest'),
    carrier: of('carrier'),
    drop: of('drop'),
  }
}
