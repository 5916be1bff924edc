/** Draws exchanges on the left, their destinations on the right, and a line for each binding. */
import type { ComponentChildren } from 'preact'
import type { ExchangeSummary } from '../../base/types.ts'
import { bindingsOf, Destination, type End, matchOf } from './bindings.tsx'
import { type Connection, Connections } from './connections.tsx'
import { Empty, Named } from './parts.tsx'
import { many, sum } from './text.ts'

/** The maximum number of lines in the drawing. More lines would be too hard to follow. */
const drawnMax = 50

export function Routing({ exchanges }: { exchanges: ExchangeSummary[] }) {
  const bindings = sum(exchanges.map((each) => each.bindings.length))
  if (bindings === 0) return null
  return (
    <>
      <h2>Routing</h2>
      <Drawing exchanges={firstOf(exchanges)} />
      {bindings > drawnMax && <Empty>The drawing shows only a part of the {many(bindings, 'binding')}.</Empty>}
    </>
  )
}

/**
 * Returns as many exchanges as fit into the drawing. The last exchange may be returned with only some of its bindings.
 */
function firstOf(exchanges: ExchangeSummary[]): ExchangeSummary[] {
  let room = drawnMax
  const drawn: ExchangeSummary[] = []
  for (const exchange of exchanges) {
    if (room <= 0) break
    drawn.push({ ...exchange, bindings: exchange.bindings.slice(0, room) })
    room -= Math.max(1, exchange.bindings.length)
  }
  return drawn
}

function Drawing({ exchanges }: { exchanges: ExchangeSummary[] }) {
  const names = new Set<string>(exchanges.map(({ name }) => name))
  const ends = new Map<string, ComponentChildren>()
  const connections: Connection[] = []
  const lead = (from: string, to: End, at: number) => {
    const place = `${to.to} ${to.name}`
    // Show the destination in the right-hand column, unless it is an exchange that is already in the left-hand column.
    if (to.to === 'queue' || !names.has(to.name)) ends.set(place, <Destination {...to} />)
    connections.push({ from, to: place, line: at % 4 })
  }
  for (const [at, exchange] of exchanges.entries()) {
    const { name, alternate } = exchange
    for (const binding of bindingsOf(exchange)) lead(binding.key, binding, at)
    if (alternate !== undefined) lead(`${name}/else`, { to: 'exchange', name: alternate }, at)
  }
  return (
    <Connections connections={connections}>
      <ul>
        {exchanges.map((exchange) => (
          <li key={exchange.name}>
            <p data-place={`exchange ${exchange.name}`}>
              <Named view="exchanges" name={exchange.name} /> <small>{exchange.type}</small>
            </p>
            {bindingsOf(exchange).map((binding) => (
              <p key={binding.key} data-place={binding.key}>
                {matchOf(binding)}
              </p>
            ))}
            {exchange.alternate !== undefined && <p data-place={`${exchange.name}/else`}>no match (alternate)</p>}
          </li>
        ))}
      </ul>
      <ul>
        {[...ends].map(([place, end]) => (
          <li key={place} data-place={place}>
            {end}
          </li>
        ))}
      </ul>
    </Connections>
  )
}
