/** The list of exchanges, and the view of one exchange. */
import type { ExchangeSummary, ExchangeType, Routed } from '../../base/types.ts'
import { goTo } from './address.ts'
import { post } from './api.ts'
import { bindingsOf, Destination, IncomingBindings, matchOf, OutgoingBindings } from './bindings.tsx'
import { Compose, type Content } from './compose.tsx'
import { Routing } from './exchange-drawing.tsx'
import { Ask, Choice, NameField, namedOptions, newStoredNameIn, textIn, useOwnNamespaces } from './forms.tsx'
import { Empty, Fact, Loading, Missing, Named, NamedTitle, Title } from './parts.tsx'
import { useExchanges } from './state.ts'
import { isSameNamespace, nameText, searchText, splitName } from './stored-name.ts'
import { isSearchedFor, Table } from './table.tsx'
import { many } from './text.ts'

const types: Record<ExchangeType, string> = {
  direct: 'direct: routes by the exact routing key',
  topic: 'topic: routes by a pattern of the routing key',
  fanout: 'fanout: routes every message to all bindings',
  headers: 'headers: routes by the message headers',
  'consistent-hash': 'consistent-hash: spreads keys over the bindings',
  'local-random': 'local-random: picks one local queue at random',
}

/** The list shows this many bindings of each exchange. */
const listedMax = 3

export function Exchanges() {
  const exchanges = useExchanges()
  return (
    <>
      <Title text="Exchanges">
        <Create existing={exchanges} />
      </Title>
      {exchanges === undefined && <Loading />}
      {exchanges?.length === 0 && <Empty>There are no exchanges yet.</Empty>}
      {exchanges !== undefined && exchanges.length > 0 && (
        <>
          <Table
            isMain
            label="Exchanges"
            rows={exchanges}
            keyOf={({ name }) => name}
            textOf={textOf}
            columns={[
              { head: 'Exchange', by: ({ name }) => name, cell: ({ name }) => <Named view="exchanges" name={name} /> },
              { head: 'Type', by: ({ type }) => type },
              { head: 'Bindings', cell: firstBindings },
              {
                head: 'Alternate',
                cell: ({ alternate }) => (alternate ? <Named view="exchanges" name={alternate} /> : '–'),
              },
            ]}
          />
          <Routing exchanges={exchanges.filter((each) => isSearchedFor(textOf(each)))} />
        </>
      )}
    </>
  )
}

function textOf(exchange: ExchangeSummary): string {
  const bindings = bindingsOf(exchange).map((binding) => `${binding.name} ${matchOf(binding)}`)
  return [searchText(exchange), exchange.type, ...bindings].join(' ')
}

function firstBindings(exchange: ExchangeSummary) {
  const bindings = bindingsOf(exchange)
  if (bindings.length === 0) return '–'
  return (
    <>
      {bindings.slice(0, listedMax).map((binding) => (
        <div key={binding.key}>
          {matchOf(binding)} → <Destination {...binding} />
        </div>
      ))}
      {bindings.length > listedMax && <small>and {bindings.length - listedMax} more</small>}
    </>
  )
}

export function Exchange({ name }: { name: string }) {
  const exchanges = useExchanges()
  const exchange = exchanges?.find((each) => each.name === name)
  return (
    <>
      <NamedTitle list="Exchanges" name={name}>
        {exchange !== undefined && (
          <>
            <Change exchange={exchange} all={exchanges ?? []} />
            {!splitName(name).name.startsWith('amq.') && <Delete exchange={exchange} />}
          </>
        )}
      </NamedTitle>
      {exchanges === undefined && <Loading />}
      {exchanges !== undefined && exchange === undefined && <Missing noun="exchange" />}
      {exchange !== undefined && (
        <>
          <dl>
            <Fact name="Type">{types[exchange.type]}</Fact>
            <Fact name="Unroutable">
              {exchange.alternate === undefined ? (
                'A message that matches no binding is discarded.'
              ) : (
                <>
                  A message that matches no binding goes to the alternate exchange{' '}
                  <Named view="exchanges" name={exchange.alternate} />.
                </>
              )}
            </Fact>
          </dl>
          <Publish name={name} />
          <div class="columns">
            <OutgoingBindings exchange={exchange} />
            <IncomingBindings to="exchange" name={name} />
          </div>
          <Routing exchanges={[exchange]} />
        </>
      )}
    </>
  )
}

function Create({ existing }: { existing: ExchangeSummary[] | undefined }) {
  const namespaces = useOwnNamespaces()
  const create = async (form: FormData) => {
    const exchange = await newStoredNameIn(form, existing)
    const options = { type: textIn(form, 'type') }
    await post('/v1/exchange/declare', { exchange, options })
    goTo('exchanges', exchange)
    return `The exchange ${nameText(exchange)} was created.`
  }
  return (
    <Ask label="New exchange…" title="New exchange" verb="Create" needs={namespaces.length > 0} act={create}>
      <NameField namespaces={namespaces} />
      <label>
        Type (cannot be changed later)
        <select name="type">
          {Object.entries(types).map(([type, meaning]) => (
            <option key={type} value={type}>
              {meaning}
            </option>
          ))}
        </select>
      </label>
    </Ask>
  )
}

function Change({ exchange, all }: { exchange: ExchangeSummary; all: ExchangeSummary[] }) {
  const change = async (form: FormData) => {
    const settings = { alternate: textIn(form, 'alternate') || null }
    await post('/v1/exchange/configure', { exchange: exchange.name, settings })
    return `The settings of ${nameText(exchange.name)} were changed.`
  }
  return (
    <Ask
      label="Settings…"
      title={`Settings of ${nameText(exchange.name)}`}
      verb="Save"
      needs={['/v1/exchange/configure', { exchange: exchange.name }]}
      act={change}
    >
      <AlternateField all={all} of={exchange} />
      <p class="soft">Clients that declare this exchange must name the same alternate exchange.</p>
    </Ask>
  )
}

function AlternateField({ all, of }: { all: ExchangeSummary[]; of: ExchangeSummary }) {
  const others = all.flatMap(({ name }) => (name !== of.name && isSameNamespace(name, of.name) ? name : []))
  return (
    <Choice
      label="Alternate exchange, for messages that match no binding"
      name="alternate"
      options={namedOptions([...others, of.alternate])}
      value={of.alternate}
      empty="none"
    />
  )
}

function Publish({ name }: { name: string }) {
  const send = async ({ value, headers }: Content, form: FormData) => {
    const options = { route: textIn(form, 'route'), headers }
    const { queues } = await post<Routed>('/v1/exchange/publish', { exchange: name, value, options })
    if (queues === 0) return 'The message matched no binding and was discarded.'
    return `The message was routed to ${many(queues, 'queue')}.`
  }
  return (
    <Compose verb="Publish" noun="message" needs={['/v1/exchange/publish', { exchange: name }]} send={send}>
      <label>
        Routing key <input name="route" />
      </label>
    </Compose>
  )
}

function Delete({ exchange: { name, bindings } }: { exchange: ExchangeSummary }) {
  const remove = async () => {
    await post('/v1/exchange/delete', { exchange: name })
    goTo('exchanges')
    return `The exchange ${nameText(name)} was deleted.`
  }
  return (
    <Ask
      label="Delete this exchange…"
      title={`Delete ${nameText(name)}`}
      verb="Delete the exchange"
      needs={['/v1/exchange/delete', { exchange: name }]}
      isDanger
      act={remove}
    >
      <p>
        This deletes the exchange and its {many(bindings.length, 'binding')} on all peers. The queues and their messages
        remain.
      </p>
    </Ask>
  )
}
