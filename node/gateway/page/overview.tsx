/** The start page of the web console shows whether the cluster is healthy. */

import type { ComponentChildren } from 'preact'
import type { Member, Shortfall } from '../../base/types.ts'
import type { HealthJson } from '../http/api/page.ts'
import { linkTo } from './address.ts'
import { type Backlog, BacklogTable, backlogsOf } from './backlog.tsx'
import { Chart, useHistory } from './chart.tsx'
import { type KnownPeer, peerLabel, useKnownPeers, useMembers } from './cluster.ts'
import { seesCluster } from './me.ts'
import { Empty, Loading, Named, Title } from './parts.tsx'
import { PeerTable } from './peers.tsx'
import { readable } from './readable.ts'
import { Repair } from './repair.tsx'
import { trouble, useHasMajority, useInventory, useLinks, useLogs, usePolled } from './state.ts'
import { Table } from './table.tsx'
import { bytes, count, many, rate, sum } from './text.ts'

type Level = 'fine' | 'risk' | 'wrong' | 'unknown'

export function Overview() {
  const health = usePolled<HealthJson>('/v1/health', 5_000)
  const members = useMembers()
  const peers = useKnownPeers()
  const inventory = useInventory()
  const links = useLinks()
  const backlogs = inventory && backlogsOf(inventory, links)
  if (!seesCluster())
    return (
      <>
        <Title text="Overview" />
        {backlogs === undefined && <Loading />}
        {backlogs?.every(({ records }) => records === 0) && <Empty>No messages are waiting in your namespaces.</Empty>}
        <BacklogTable backlogs={backlogs ?? []} />
      </>
    )
  return (
    <>
      <Title text="Overview" />
      <Repair members={members} />
      <Verdict health={health} members={members} />
      <Tiles health={health} members={members} peers={peers} backlogs={backlogs} />
      <BacklogTable backlogs={backlogs ?? []} />
      <Charts backlogs={backlogs} />
      <h2>Peers</h2>
      {peers !== undefined && <PeerTable peers={peers} />}
      <Shortfalls shortfalls={health?.shortfalls ?? []} />
    </>
  )
}

interface Known {
  health: HealthJson | undefined
  members: Member[] | undefined
}

function verdictOf({ health, members = [] }: Known): [Level, title: string, detail: string] {
  const down = members.filter(({ state }) => state !== 'running').map(({ id }) => peerLabel(id))
  const absent = down.length === 0 ? '' : `${down.join(', ')} ${down.length === 1 ? 'is' : 'are'} not running.`
  if (trouble.value?.status === 0) return ['unknown', 'Unknown', 'The console has lost its connection to the peer.']
  if (health === undefined) return ['unknown', 'Checking…', absent]
  if (health.findings.some(({ severity }) => severity === 'wrong')) return ['wrong', 'Unhealthy', absent]
  if (health.findings.length > 0 || down.length > 0) return ['risk', 'Working, with warnings', absent]
  return ['fine', 'Healthy', 'All peers are running, and the checks found no problem.']
}

function Verdict(known: Known) {
  const [level, title, detail] = verdictOf(known)
  // Sort in reverse alphabetical order of severity, which puts `wrong` before `risk`.
  const findings = known.health?.findings.toSorted((a, b) => b.severity.localeCompare(a.severity)) ?? []
  return (
    <section class={`verdict ${level}`} aria-label="Health">
      <p>
        <strong>{title}</strong> {detail}
      </p>
      {findings.length > 0 && (
        <ul>
          {findings.map(({ severity, says, advice }, at) => (
            <li key={says}>
              <span class={`state ${severity}`}>{severity === 'wrong' ? 'Problem' : 'Warning'}</span>
              <span>
                {withCode(readable(says))}
                {/* Consecutive findings with the same advice show it once, after the last of them. */}
                {advice !== findings[at + 1]?.advice && <small>{withCode(advice)}</small>}
              </span>
            </li>
          ))}
        </ul>
      )}
    </section>
  )
}

/** Shows the parts between backticks as code. */
function withCode(text: string): ComponentChildren {
  return text.split('`').map((part, at) => (at % 2 === 0 ? part : <code key={part}>{part}</code>))
}

interface TilesProps extends Known {
  peers: KnownPeer[] | undefined
  backlogs: Backlog[] | undefined
}

function Tiles({ health, members, peers, backlogs }: TilesProps) {
  const running = members?.filter(({ state }) => state === 'running').length
  const short = useHasMajority() ? health?.shortfalls.filter(({ kind }) => kind !== 'council') : undefined
  const missing = short && sum(short.map(({ has, wanted }) => wanted - has))
  const waiting = backlogs && sum(backlogs.map(({ records }) => records))
  const disks = peers?.flatMap(({ id, seen }) => (seen?.freeBytes === undefined ? [] : { id, free: seen.freeBytes }))
  const fullest = disks?.toSorted((a, b) => a.free - b.free)[0]
  return (
    <dl class="tiles">
      <Tile
        name="Peers running"
        value={members && `${running} of ${members.length}`}
        isBad={running !== members?.length}
      >
        <a href={linkTo('peers')}>Show the peers</a>
      </Tile>
      <Tile name="Missing replicas" value={missing === undefined ? undefined : count(missing)} isBad={!!missing}>
        {short?.length
          ? `in ${many(short.length, 'topic, queue or partition', 'topics, queues or partitions')}`
          : 'of topics, queues and logs'}
      </Tile>
      <Tile
        name="Free disk"
        value={fullest && bytes(fullest.free)}
        isBad={!!health?.findings.some(({ cause }) => cause.startsWith('disk-'))}
      >
        {fullest ? `on ${peerLabel(fullest.id)}, which has the least` : disks && 'no peer reports a disk'}
      </Tile>
      <Tile name="Backlog" value={waiting === undefined ? undefined : count(waiting)}>
        unacknowledged records
        {backlogs?.some(({ records }) => records === undefined) && ', and more whose peers do not answer'}
      </Tile>
    </dl>
  )
}

interface TileProps {
  name: string
  value: string | undefined
  isBad?: boolean
  children: ComponentChildren
}

function Tile({ name, value = '–', isBad = false, children }: TileProps) {
  return (
    <div>
      <dt>{name}</dt>
      <dd>
        <strong class={isBad ? 'bad' : ''}>{value}</strong> <small>{children}</small>
      </dd>
    </div>
  )
}

function Charts({ backlogs }: { backlogs: Backlog[] | undefined }) {
  const history = useHistory('total')
  // The peer samples its logs only while their status is polled.
  useLogs()
  const { published, sent, appended, queued, lag, logLag } = history?.values ?? {}
  const hasMajority = useHasMajority()
  const now = (kind: Backlog['kind']) =>
    hasMajority ? backlogs && sum(backlogs.map((each) => (each.kind === kind ? each.records : 0))) : undefined
  return (
    <>
      <div class="charts">
        <Chart
          title="Incoming records per second"
          history={history}
          show={rate}
          lines={[
            { label: 'to topics', samples: published },
            { label: 'to queues', samples: sent },
            { label: 'to logs', samples: appended },
          ]}
        />
        <Chart
          title="Backlog"
          history={history}
          lines={[
            { label: 'in topic groups', samples: lag, now: now('topic group') },
            { label: 'in queues', samples: queued, now: now('queue') },
            { label: 'in log groups', samples: logLag, now: now('log group') },
          ]}
        />
      </div>
      <Empty>The lines cover what this peer stores, up to 1,000 queues.</Empty>
    </>
  )
}

function Shortfalls({ shortfalls }: { shortfalls: Shortfall[] }) {
  const short = shortfalls.filter(({ kind }) => kind !== 'council')
  if (short.length === 0) return null
  return (
    <section>
      <h2>Missing replicas</h2>
      <Table
        label="Missing replicas"
        rows={short.toSorted((a, b) => a.has - b.has)}
        keyOf={({ kind, name, partition }) => `${kind} ${name} ${partition}`}
        columns={[
          {
            head: 'Topic, queue or log',
            cell: ({ kind, name, partition }) => (
              <>
                <Named view={`${kind}s`} name={name} />{' '}
                {partition !== undefined && <small>partition {partition}</small>}
              </>
            ),
          },
          { head: 'Running', by: ({ has }) => has },
          { head: 'Wanted', by: ({ wanted }) => wanted },
        ]}
      />
    </section>
  )
}
