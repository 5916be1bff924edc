/** The console page that shows the start-up options of this peer. */

import type { PeerSettings, PeerStatus } from '../../base/types.ts'
import { post } from './api.ts'
import { Ask } from './forms.tsx'
import { isAdministrator } from './me.ts'
import { Fact, Loading, Title } from './parts.tsx'
import { useStatus } from './state.ts'
import { Table } from './table.tsx'
import { bytes, duration, many, when } from './text.ts'
import { download } from './value.tsx'

export function Settings() {
  const status = useStatus()
  if (status === undefined) return <Loading />
  const limits = status.troubles.filter((event) => event.type === 'limit-reached')
  return (
    <>
      <Title text="Settings">{isAdministrator() && <Export />}</Title>
      <dl>
        <Fact name="Name">{status.name ?? '–'}</Fact>
        <Fact name="Id">{status.id}</Fact>
        <Fact name="Version">{status.version}</Fact>
        <Fact name="Uptime">{duration(Date.now() - status.since)}</Fact>
        <Fact name="Data directory">{status.data ?? 'None: the peer runs in memory'}</Fact>
        {status.addresses.map((address) => (
          <Fact key={address} name="Address">
            {address}
          </Fact>
        ))}
      </dl>
      <h2>Options of this peer</h2>
      <p class="soft">
        These options apply only to this peer. To change an option, restart the peer and pass the option to{' '}
        <code>grapevine up</code>. Topics, queues and groups have their settings in their own views.
      </p>
      <Table
        label="Options of this peer"
        rows={optionsOf(status)}
        keyOf={({ option }) => option}
        columns={[
          { head: 'Option', cell: ({ option }) => <code>{option}</code> },
          { head: 'Value', cell: ({ now }) => now },
          { head: 'Meaning', cell: ({ meaning }) => meaning },
        ]}
      />
      {limits.length > 0 && (
        <>
          <h2>Limits that were reached</h2>
          <ol class="events">
            {limits.map(({ time, reason }) => (
              <li key={time + reason}>
                <time dateTime={new Date(time).toISOString()}>{when(time)}</time>
                <span>{reason}</span>
              </li>
            ))}
          </ol>
        </>
      )}
    </>
  )
}

function Export() {
  const save = async () => {
    download('definitions.json', JSON.stringify(await post('/v1/definitions/export'), null, 2))
    return 'The definitions were exported.'
  }
  return (
    <Ask label="Export the definitions…" title="Export the definitions" verb="Export" needs act={save}>
      <p>
        The file describes all objects, but has no messages. <code>grapevine apply</code> reads it.
      </p>
    </Ask>
  )
}

interface Option {
  option: string
  now: string
  meaning: string
}

function optionsOf({ mesh, settings }: PeerStatus): Option[] {
  const { keep, syncEveryMs, retention }: PeerSettings = settings
  const { maxAgeMs, maxBytes } = retention
  return [
    {
      option: '--keep',
      now: many(keep, 'peer'),
      meaning: 'The replication factor: the number of peers that store each topic.',
    },
    {
      option: '--max-age',
      now: maxAgeMs === undefined ? 'no limit' : duration(maxAgeMs),
      meaning: 'This peer removes records that are older than this.',
    },
    {
      option: '--max-bytes',
      now: maxBytes === undefined ? 'no limit' : bytes(maxBytes),
      meaning: 'This peer removes the oldest records of a topic that grows larger than this.',
    },
    {
      option: '--sync-every',
      now: syncEveryMs === 0 ? 'every write' : duration(syncEveryMs),
      meaning: 'How often writes are synced to disk. A power failure loses the writes since the last sync.',
    },
    {
      option: '--mesh',
      now: mesh === 'open' ? 'not set' : mesh === 'account' ? "the account's" : 'set',
      meaning: 'The cluster secret. Without a secret, any peer that can reach the port can join the cluster.',
    },
  ]
}
