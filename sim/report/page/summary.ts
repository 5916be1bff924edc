/** Shows what does not depend on the chosen time: the verdict, the figures and the histograms. */
import { type Content, tag } from '../../../node/base/spread/markup.ts'
import { timeText } from '../../../node/base/spread/tree.ts'
import type { Bucket } from '../gather.ts'
import { data, element, fill } from './data.ts'
import { clockText, many, whole } from './text.ts'

type Tile = [value: string, label: string, isBad?: boolean]

const violationsShown = 20

export function showSummary(): void {
  const { judged, histograms } = data
  document.title = `Grapevine simulation, seed ${data.seed}`
  fill('title', `${judged?.isReal ? 'Chaos run' : 'Simulation'}, seed ${data.seed}`)
  const length = `${whole(data.endMs / 1_000)} ${judged?.isReal ? 'real' : 'virtual'} seconds`
  fill('subtitle', `${many(data.peers.length, 'peer')}, ${length}, ${many(data.faults.length, 'fault')}`)
  fill('about', data.about)
  fill('tiles', tilesOf().map(drawTile))
  showVerdict()
  fill('delivery-means', judged ? 'from publishing to a live reader' : 'from publishing to another peer’s disk')
  fill('h-delivery', drawHistogram(histograms.deliveryMs, 'var(--vine)'))
  fill('h-copies', drawHistogram(histograms.copies, 'var(--grape)'))
  fill('h-hops', drawHistogram(histograms.hops, 'var(--blue)'))
  // Only topics have these figures.
  if (
    Object.values(histograms)
      .flat()
      .every(({ count }) => count === 0)
  )
    element('histograms').remove()
  fill('again', data.again && ['Again: ', tag('code', {}, data.again)])
  fill('foot', footnotes().join(' '))
}

function showVerdict(): void {
  const { violations, judged } = data
  const passed = judged ? '✓ all promises kept' : '✓ passed'
  const failed = judged ? many(violations.length, 'violation') : 'failed'
  fill('verdict', violations.length === 0 ? passed : failed)
  if (violations.length === 0) return
  const items = violations
    .slice(0, violationsShown)
    .map(({ promise, at, text }) => tag('li', {}, tag('b', {}, promise), ` at ${clockText(at, 2)}: ${text}`))
  fill('violations', tag('h2', {}, judged ? 'Violations' : 'Failure'), tag('ol', {}, items))
  element('verdict').className = 'bad'
  element('violations').hidden = false
}

function tilesOf(): Tile[] {
  if (data.judged === undefined) return []
  const { stats, isReal } = data.judged
  const tiles: Tile[] = [
    [whole(stats.published), 'published'],
    [whole(stats.confirmed), 'confirmed'],
    [whole(stats.delivered), 'delivered'],
    [whole(stats.lost), 'lost', stats.lost > 0],
    [whole(stats.outOfOrder), 'out of order', stats.outOfOrder > 0],
    [whole(stats.repaired), 'repaired'],
    [timeText(stats.deliveryMs.p50), 'delivery, half'],
    [timeText(stats.deliveryMs.p99), 'delivery, 99 %'],
  ]
  // Real processes encrypt their connections, so copies cannot be counted.
  return isReal ? tiles : [...tiles, [stats.copiesPerPayload.toFixed(2), 'copies each']]
}

function drawTile([value, label, isBad]: Tile): Content {
  return tag('div', { class: isBad ? 'tile bad' : 'tile' }, tag('b', {}, value), tag('span', {}, label))
}

function footnotes(): string[] {
  const { commit, trace, others = [], leftOut } = data
  const failed = others.filter(({ ok }) => !ok).length
  const notes = [
    commit && `Code ${commit}.`,
    trace && `Trace ${trace}.`,
    others.length > 1 && `One of ${others.length} runs, ${failed} of which failed.`,
    leftOut.connections > 0 && `The last ${many(leftOut.connections, 'connection')} did not fit into the report.`,
    leftOut.notes > 0 &&
      `The last ${whole(leftOut.notes)} marks, faults, starts and stops did not fit into the report.`,
  ]
  return notes.filter((note) => typeof note === 'string')
}

function drawHistogram(buckets: readonly Bucket[], color: string): Content {
  const isUsed = ({ count }: Bucket) => count > 0
  const shown = buckets.slice(buckets.findIndex(isUsed), buckets.findLastIndex(isUsed) + 1)
  if (shown.length === 0) return tag('small', {}, 'nothing')
  const total = shown.reduce((sum, { count }) => sum + count, 0)
  const top = Math.max(...shown.map(({ count }) => count))
  const rows = shown.map(({ label, count }, at) => {
    const y = at * 22
    const width = Math.max(count > 0 ? 1.5 : 0, (170 * count) / top)
    const percent = (100 * count) / total
    const share = percent < 0.1 && count > 0 ? '< 0.1' : percent.toFixed(percent < 10 ? 1 : 0)
    return [
      tag('text', { x: 54, y: y + 14, class: 'axis', 'text-anchor': 'end' }, label),
      tag('rect', { x: 62, y: y + 3, width, height: 14, rx: 3, fill: color, opacity: 0.85 }),
      tag('text', { x: 68 + width, y: y + 14, class: 'axis' }, `${whole(count)} (${share} %)`),
    ]
  })
  return tag('svg', { viewBox: `0 0 340 ${shown.length * 22 + 4}` }, rows)
}
