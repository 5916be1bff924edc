/** Lists, creates and removes the bindings of exchanges. */

import { useState } from 'preact/hooks'
import type { BindOptions, ExchangeBinding, ExchangeSummary, ExchangeType } from '../../base/types.ts'
import { post } from './api.ts'
import { Ask, Choice, textIn } from './forms.tsx'
import { may } from './may.ts'
import { hasAny } from './me.ts'
import { Empty, Named, Peer } from './parts.tsx'
import { useExchanges, useOtherQueues } from './state.ts'
import { isSameNamespace, nameText, splitName } from './stored-name.ts'
import { type Column, Table } from './table.tsx'

/** The destination of a binding. */
export interface End {
  to: ExchangeBinding['to']
  name: string
}

interface Bound extends ExchangeBinding {
  from: ExchangeSummary
  key: string
}

/**
 * Matches a peer id. If the destination of a binding is a peer id, the binding leads to temporary queues on that peer.
 */
const peerId = /^12D3KooW[1-9A-HJ-NP-Za-km-z]{44}$/

export function bindingsOf(from: ExchangeSummary): Bound[] {
  return from.bindings.map((binding) => ({ ...binding, from, key: `${from.name} ${JSON.stringify(binding)}` }))
}

export function Destination({ to, name }: End) {
  if (to === 'exchange')
    return (
      <>
        <Named view="exchanges" name={name} /> <small>exchange</small>
      </>
    )
  if (peerId.test(name))
    return (
      <>
        temporary queues of <Peer id={name} />
      </>
    )
  return <Named view="queues" name={name} />
}

export function matchOf({ route, headers, match = 'all', from: { type } }: Bound): string {
  if (type === 'fanout') return 'every message'
  if (type === 'local-random') return 'at random'
  if (type === 'consistent-hash') return `weight ${route || 1}`
  if (type !== 'headers') return route || 'empty routing key'
  const wanted = Object.entries(headers ?? {}).map(([name, value]) => (value === true ? name : `${name}=${value}`))
  return `${match} of: ${wanted.join(', ') || 'no headers'}`
}

/** Shows the bindings that have this exchange as their source. */
export function OutgoingBindings({ exchange }: { exchange: ExchangeSummary }) {
  const bind = (form: FormData) => {
    const [to, name] = textIn(form, 'destination').split(' ')
    return addBinding(exchange.name, { to, name } as End, form)
  }
  const bindings = bindingsOf(exchange)
  const mayBind =
    hasAny('write', splitName(exchange.name).namespace) && may(['/v1/queue/browse', { queue: exchange.name }]) === true
  return (
    <section>
      <h2>Bindings</h2>
      {bindings.length === 0 && <Empty>Nothing is bound to this exchange.</Empty>}
      <BindingTable
        label="Bindings"
        bindings={bindings}
        isMain
        first={{ head: 'To', by: ({ name }) => name, cell: (end) => <Destination {...end} /> }}
      />
      <Ask label="Add a binding…" title={`Bind to ${nameText(exchange.name)}`} verb="Bind" needs={mayBind} act={bind}>
        <Ends exchange={exchange.name} />
        <MatchFields type={exchange.type} />
      </Ask>
    </section>
  )
}

function Ends({ exchange }: { exchange: string }) {
  const others = (useExchanges() ?? []).filter(({ name }) => name !== exchange && isSameNamespace(name, exchange))
  const ends = [
    ...useOtherQueues(exchange).map((name): End => ({ to: 'queue', name })),
    ...others.map(({ name }): End => ({ to: 'exchange', name })),
  ].filter((end) => may(['/v1/exchange/bind', { exchange, ...end }]))
  const options = ends.map(({ to, name }) => [`${to} ${name}`, `${to} ${nameText(name)}`] as const)
  return (
    <>
      {ends.length === 0 && <p>There is nothing to bind yet. Create a queue first.</p>}
      <Choice label="Destination" name="destination" options={options} />
    </>
  )
}

/** Shows the bindings that have this queue or exchange as their destination. */
export function IncomingBindings(end: End) {
  const exchanges = useExchanges()
  const [chosen, choose] = useState('')
  const others = (exchanges ?? [])
    .filter(({ name }) => isSameNamespace(name, end.name) && (end.to === 'queue' || name !== end.name))
    .filter(({ name: exchange }) => may(['/v1/exchange/bind', { exchange, ...end }]))
  const source = others.find(({ name }) => name === chosen) ?? others[0]
  const bindings = exchanges?.flatMap(bindingsOf).filter(({ to, name }) => to === end.to && name === end.name)
  const title = end.to === 'queue' ? 'Bindings' : 'Incoming bindings'
  return (
    <section>
      <h2>{title}</h2>
      {bindings?.length === 0 && <Empty>This {end.to} is not bound to any exchange.</Empty>}
      <BindingTable
        label={title}
        bindings={bindings ?? []}
        first={{ head: 'From exchange', cell: ({ from }) => <Named view="exchanges" name={from.name} /> }}
      />
      {source !== undefined && (
        <Ask
          label="Bind to an exchange…"
          title={`Bind ${nameText(end.name)}`}
          needs
          verb="Bind"
          act={(form) => addBinding(source.name, end, form)}
        >
          <label>
            Exchange
            <select value={source.name} onChange={(event) => choose(event.currentTarget.value)}>
              {others.map(({ name, type }) => (
                <option key={name} value={name}>
                  {splitName(name).name} ({type})
                </option>
              ))}
            </select>
          </label>
          <MatchFields key={source.type} type={source.type} />
        </Ask>
      )}
    </section>
  )
}

interface BindingTableProps {
  label: string
  bindings: Bound[]
  first: Column<Bound>
  isMain?: boolean
}

function BindingTable({ label, bindings, first, isMain = false }: BindingTableProps) {
  if (bindings.length === 0) return null
  return (
    <Table
      isMain={isMain}
      label={label}
      rows={bindings}
      keyOf={({ key }) => key}
      textOf={isMain && bindings.length > 10 ? (binding) => `${binding.name} ${matchOf(binding)}` : undefined}
      columns={[
        first,
        { head: 'Matches', by: matchOf },
        { head: '', cell: (binding) => !peerId.test(binding.name) && <Unbind binding={binding} /> },
      ]}
    />
  )
}

function Unbind({ binding }: { binding: Bound }) {
  const { from, key: _, to, name, ...options } = binding
  const needs = ['/v1/exchange/unbind', { exchange: from.name, to, name, options }] as const
  const unbind = async () => {
    const { isRemoved } = await post<{ isRemoved: boolean }>(...needs)
    return `The binding from ${nameText(from.name)} to ${nameText(name)} ${isRemoved ? 'was removed' : 'did not exist'}.`
  }
  return (
    <Ask label="Unbind…" title={`Unbind ${nameText(name)}`} verb="Unbind" needs={needs} isDanger act={unbind}>
      <p>
        This removes the binding “{matchOf(binding)}” from {nameText(from.name)} to the {to} {nameText(name)}. Messages
        that were already routed are not affected.
      </p>
    </Ask>
  )
}

function MatchFields({ type }: { type: ExchangeType }) {
  if (type === 'fanout') return <p class="soft">A fanout exchange routes every message to all of its bindings.</p>
  if (type === 'local-random') return <p class="soft">A local-random exchange picks one binding for each message.</p>
  if (type === 'consistent-hash')
    return (
      <label>
        Weight <input name="route" type="number" min="1" max="9999" required defaultValue="1" />
      </label>
    )
  if (type === 'direct')
    return (
      <label>
        Routing key <input name="route" />
      </label>
    )
  if (type === 'topic')
    return (
      <label>
        Routing key pattern (* is one word, # is any number of words) <input name="route" required placeholder="eu.*" />
      </label>
    )
  return (
    <>
      <label>
        Headers, one per line (NAME=VALUE, or NAME for any value) <textarea name="headers" rows={3} required />
      </label>
      <label>
        A message must have
        <select name="match">
          <option value="all">all of these headers</option>
          <option value="any">at least one of these headers</option>
        </select>
      </label>
    </>
  )
}

async function addBinding(exchange: string, { to, name }: End, form: FormData): Promise<string> {
  await post('/v1/exchange/bind', { exchange, to, name, options: optionsIn(form) })
  return `The ${to} ${nameText(name)} was bound to ${nameText(exchange)}.`
}

function optionsIn(form: FormData): BindOptions {
  if (!form.has('headers')) return { route: textIn(form, 'route') }
  const lines = textIn(form, 'headers')
    .split(/\r?\n/)
    .filter((line) => line.trim() !== '')
  const headers = lines.map((line) => {
    const [name = '', ...value] = line.split('=')
    return [name.trim(), value.length === 0 ? true : value.join('=')]
  })
  return { headers: Object.fromEntries(headers), match: textIn(form, 'match') as 'all' | 'any' }
}
