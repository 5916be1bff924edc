/** Lets the user choose a record: from suggestions, or from a list with a search. */
import { type Content, tag } from '../../../node/base/spread/markup.ts'
import { timeText } from '../../../node/base/spread/tree.ts'
import { detoursOf, idOf, type Journey, journeysOf } from '../journey.ts'
import { address, clicked, data, element, fill } from './data.ts'
import { clockText, many, whole } from './text.ts'

const listedMax = 200
const journeys = journeysOf(data)
const interests: [title: string, scoreOf: (journey: Journey) => number][] = [
  ['Around a dead peer', (journey) => journey.absences.length && 1 + detoursOf(journey)],
  ['Repaired', ({ repaired, reached }) => repaired && 1 + Math.min(repaired, reached - repaired)],
  ['Most hops', ({ hops }) => hops],
  ['Slowest', ({ slowestMs }) => slowestMs],
  ['Most wasted copies', ({ wasted }) => wasted],
]
const suggestions = interests.flatMap(([title, scoreOf]) => {
  const scores = journeys.map(scoreOf)
  const top = scores.reduce((most, score) => Math.max(most, score), 0)
  return top > 0 ? [{ title, journey: journeys[scores.indexOf(top)] as Journey }] : []
})

export function showChooser(onChoose: (journey: Journey, isByUser: boolean) => void): void {
  const search = element<HTMLInputElement>('search')
  let chosen = byId(address.get('record') ?? '') ?? suggestions[0]?.journey ?? (journeys[0] as Journey)
  const show = () => {
    const found = matching(search.value)
    const rows = found.slice(0, listedMax).map((journey) => drawRow(journey, journey === chosen))
    fill('records', rows)
    fill('found', foundText(found))
  }
  const buttons = suggestions.map(({ title, journey }) =>
    tag('button', attributesOf(journey, chosen === journey), title),
  )
  fill('suggestions', buttons)
  search.addEventListener('input', show)
  element('spread').addEventListener('click', (event) => {
    const id = clicked(event, 'record')
    if (id === undefined) return
    chosen = byId(id) ?? chosen
    for (const button of document.querySelectorAll<HTMLElement>('[data-record]'))
      button.ariaPressed = String(button.dataset.record === id)
    address.set('record', id)
    history.replaceState(null, '', `#${address}`)
    onChoose(chosen, true)
  })
  show()
  const row = element('records').querySelector<HTMLElement>('[aria-pressed=true]')
  element('records').scrollTop = row?.offsetTop ?? 0
  onChoose(chosen, false)
}

function byId(id: string): Journey | undefined {
  const [feed, index] = id.split('/')
  return journeys.find(({ batch }) => {
    const place = Number(index) - batch.firstIndex
    return batch.feed === feed && place >= 0 && place < batch.count
  })
}

/** Every word must match. A word is an id, a part of a topic or a publisher, or the second from which to list. */
function matching(query: string): Journey[] {
  const words = query.split(/\s+/).filter(Boolean)
  return words.reduce((found, word) => {
    const named = byId(word)
    if (named !== undefined) return found.filter((journey) => journey === named)
    if (/^[\d.]+s?$/.test(word)) return found.filter(({ batch }) => batch.at >= 1_000 * Number.parseFloat(word))
    return found.filter(({ batch }) => `${batch.topic} ${data.peers[batch.publisher]} ${idOf(batch)}`.includes(word))
  }, journeys)
}

function foundText(found: readonly Journey[]): string {
  const records = found.reduce((sum, { batch }) => sum + batch.count, 0)
  const more = found.length > listedMax ? ' Search to see the later ones.' : ''
  const { records: leftOut } = data.leftOut
  const lack = leftOut > 0 ? ` ${whole(leftOut)} others did not fit: the report has the slowest, and a sample.` : ''
  return `${many(records, 'record')}.${more}${lack}`
}

function attributesOf({ batch }: Journey, isChosen: boolean): Record<string, string> {
  return { type: 'button', 'data-record': idOf(batch), 'aria-pressed': String(isChosen) }
}

function drawRow(journey: Journey, isChosen: boolean): Content {
  const { batch, hops, slowestMs } = journey
  const name = `${batch.topic} #${batch.firstIndex} by ${data.peers[batch.publisher] ?? '?'}`
  const cells = [clockText(batch.at), name, many(hops, 'hop'), timeText(slowestMs)]
  return tag(
    'button',
    { ...attributesOf(journey, isChosen), title: name },
    cells.map((cell) => tag('span', {}, cell)),
  )
}
