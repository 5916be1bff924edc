/** Tells in words and figures what happened to the chosen record. */
import { type Content, tag } from '../../../node/base/spread/markup.ts'
import { type Branch, pathTo, slowestOf, type Tree, timeText } from '../../../node/base/spread/tree.ts'
import { type Absence, idOf, type Journey } from '../journey.ts'
import { whyText } from '../picture.ts'
import { fill } from './data.ts'
import { faults } from './faults.ts'
import { clockText, few, many, whole } from './text.ts'

const toldMax = 3

export function showAccount(journey: Journey, tree: Tree, chosen: string | undefined): void {
  const { batch, reached, hops, slowestMs, wasted, absences } = journey
  const others = batch.count > 1 ? `, in a batch of ${batch.count}` : ''
  const origin = ` on ${batch.topic}, published by ${tree[0].peer} at ${clockText(batch.at, 2)}${others}`
  fill('record', tag('code', {}, idOf(batch)), origin)
  const times = tree.slice(1).map(({ afterMs = 0 }) => afterMs)
  const figures = [
    [whole(reached), 'peers reached'],
    [whole(hops), 'hops at most'],
    [timeText(times.sort((a, b) => a - b)[(times.length - 1) >> 1] ?? 0), 'half had it'],
    [timeText(slowestMs), 'all had it'],
    [whole(wasted), 'wasted copies'],
  ]
  fill(
    'figures',
    figures.map(([value, name]) => tag('div', {}, tag('b', {}, value), tag('span', {}, name))),
  )
  const untold = absences.length - toldMax
  const sentences = [
    ...absences
      .toSorted((a, b) => b.fed.length - a.fed.length)
      .slice(0, toldMax)
      .map((absence) => absenceText(absence, tree)),
    untold > 0 && `${many(untold, 'more peer was', 'more peers were')} down.`,
    ...repairTexts(journey, tree),
  ]
  fill(
    'story',
    sentences.map((sentence) => sentence && tag('p', {}, sentence)),
  )
  const end = tree.find(({ peer }) => peer === chosen) ?? slowestOf(tree)
  fill('path-title', `Path to ${end.peer} `, tag('small', {}, 'click a peer for its path'))
  fill('path', pathTo(end).map(drawStep))
}

function absenceText({ peer, why, from, to, fed }: Absence, tree: Tree): string {
  const back = to === Infinity ? '' : `, and back at ${clockText(to)}`
  const down = `${peer} was ${whyText(why)} at ${clockText(from)}${back}.`
  const served = tree.filter((branch) => fed.includes(branch.peer) && branch.from !== peer)
  if (served.length === 0) return down
  const senders = [...new Set(served.map((branch) => branch.from ?? '?'))]
  return `${down} It used to feed ${few(served.map((branch) => branch.peer))}, now fed by ${few(senders)}.`
}

function repairTexts({ batch }: Journey, tree: Tree): string[] {
  const repaired = tree.filter(({ way }) => way === 'repaired')
  if (repaired.length === 0) return []
  const times = repaired.map(({ afterMs = 0 }) => afterMs)
  const firstMs = Math.min(...times)
  const cuts = faults.filter(({ at, end, cut }) => {
    return end > batch.at && at < batch.at + firstMs && repaired.some(({ peer }) => cut?.(tree[0].peer, peer))
  })
  const span = [...new Set([firstMs, Math.max(...times)].map(timeText))].join(' to ')
  return [
    ...cuts.slice(0, toldMax).map(({ text, end }) => `Until ${clockText(end)}, there was a ${text}.`),
    `${many(repaired.length, 'peer')} got it by comparing with a friend, after ${span}.`,
  ]
}

function drawStep({ peer, parent, way, afterMs }: Branch): Content {
  const cells = [peer, parent ? (way ?? 'unknown') : 'published', afterMs === undefined ? '' : timeText(afterMs)]
  return tag(
    'li',
    {},
    cells.map((cell) => tag('span', {}, cell)),
  )
}
