/** This page of the web console lists the links to other clusters, and the flows of one link. */

import { isStuck, problemOf, totalsOf } from '../../base/diagnosis/link-backlog.ts'
import type { LinkSummary } from '../../base/types.ts'
import { linkTo } from './address.ts'
import { ageColumn } from './backlog.tsx'
import { Invite, JoinLink, LinkActions, NewLink } from './link-actions.tsx'
import { Empty, Fact, Loading, NamespaceTag, Peer, Title } from './parts.tsx'
import { useLinks } from './state.ts'
import { Table } from './table.tsx'
import { bytes, duration } from './text.ts'

export function Links() {
  const links = useLinks()?.map((link) => ({ ...link, ...totalsOf(link.flows) }))
  return (
    <>
      <Title text="Links">
        <NewLink existing={links} />
        <JoinLink />
      </Title>
      {links === undefined && <Loading />}
      {links?.length === 0 && <Empty>This cluster has no links to other clusters.</Empty>}
      {links !== undefined && links.length > 0 && (
        <Table
          isMain
          label="Links"
          rows={links.toSorted((a, b) => Number(isStuck(b)) - Number(isStuck(a)))}
          keyOf={({ name }) => name}
          textOf={({ name, state }) => `${name} ${state}`}
          columns={[
            {
              head: 'Link',
              by: ({ name }) => name,
              cell: ({ name, namespace }) => (
                <>
                  <a href={linkTo('links', name)}>{name}</a>
                  <NamespaceTag namespace={namespace} />
                </>
              ),
            },
            { head: 'This cluster is', by: ({ role }) => role },
            { head: 'State', by: ({ state }) => state, cell: (link) => <LinkState {...link} /> },
            { head: 'Backlog', by: ({ backlog }) => backlog },
            ageColumn,
            { head: 'Problem', cell: (link) => problemOf(link) ?? '–' },
          ]}
        />
      )}
    </>
  )
}

export function Link({ name }: { name: string }) {
  const links = useLinks()
  const link = links?.find((each) => each.name === name)
  return (
    <>
      <Title text={name} path={<a href={linkTo('links')}>Links</a>}>
        {link !== undefined && <LinkActions {...link} />}
      </Title>
      <Invite name={name} />
      {links === undefined && <Loading />}
      {links !== undefined && link === undefined && <Empty>There is no such link.</Empty>}
      {link !== undefined && <Details {...link} />}
    </>
  )
}

function Details(link: LinkSummary) {
  const { role, namespace, peer, address, bytesPerSecond, problem, flows } = link
  return (
    <>
      <dl>
        <Fact name="State">
          <LinkState {...link} />
        </Fact>
        <Fact name="This cluster is">{role}</Fact>
        <Fact name="Namespace">{namespace}</Fact>
        {peer !== undefined && (
          <Fact name="Connection">
            <Peer id={peer} /> with {address}
          </Fact>
        )}
        {bytesPerSecond !== undefined && <Fact name="Rate limit">{bytes(bytesPerSecond)}/s</Fact>}
        {problem !== undefined && <Fact name="Problem">{problem}</Fact>}
      </dl>
      <Table
        label="Flows"
        rows={flows}
        keyOf={({ direction, flow }) => `${direction} ${flow}`}
        columns={[
          { head: 'Flow', by: ({ flow }) => flow },
          { head: 'Direction', by: ({ direction }) => (direction === 'in' ? 'to the hub' : 'to the site') },
          { head: 'Backlog', by: ({ backlog }) => backlog },
          ageColumn,
          { head: 'Missed', by: ({ missed }) => missed },
          { head: 'Problem', cell: ({ problem }) => problem ?? '–' },
        ]}
      />
    </>
  )
}

function LinkState(link: LinkSummary) {
  const { state, sinceMs, isShared } = link
  const level = isStuck(link) ? 'wrong' : state === 'connected' ? 'fine' : 'unknown'
  return (
    <span class={`state ${level}`}>
      {state}
      {isShared && ' twice'}
      {sinceMs !== undefined && ` for ${duration(sinceMs)}`}
    </span>
  )
}
