/** This page of the web console lists the logs. */

import type { LogPartition, LogStatus } from '../../base/types.ts'
import { goTo } from './address.ts'
import { post } from './api.ts'
import { Ask, NameField, NumberField, newStoredNameIn, numberIn, useOwnNamespaces } from './forms.tsx'
import { Empty, Loading, Named, Title } from './parts.tsx'
import { useLogs } from './state.ts'
import { nameText, searchText } from './stored-name.ts'
import { Table } from './table.tsx'
import { sum } from './text.ts'
import { Transactions } from './transactions.tsx'

export function Logs() {
  const logs = useLogs()?.logs
  return (
    <>
      <Title text="Logs">
        <Create existing={logs} />
      </Title>
      {logs === undefined && <Loading />}
      {logs?.length === 0 && <Empty>There are no logs yet.</Empty>}
      {logs !== undefined && logs.length > 0 && (
        <Table
          isMain
          label="Logs"
          rows={logs}
          keyOf={({ name }) => name}
          textOf={searchText}
          columns={[
            { head: 'Log', by: ({ name }) => name, cell: ({ name }) => <Named view="logs" name={name} /> },
            { head: 'State', cell: (log) => <LogState {...log} /> },
            { head: 'Records appended', by: ({ state }) => sum(state.map(({ end }) => end)) },
            { head: 'Partitions', by: ({ partitions }) => partitions },
            { head: 'Replication factor', by: ({ replicas, effectiveReplicas = replicas }) => effectiveReplicas },
            { head: 'Groups', by: ({ groups, state }) => (state.some(lacksQuorum) ? undefined : groups.length) },
          ]}
        />
      )}
      <Transactions />
    </>
  )
}

/**
 * Whether the partition lacks a majority of running voters. The result is also true if no replica is reachable, because
 * `voters` is then empty.
 */
export function lacksQuorum({ voters }: LogPartition): boolean {
  return 2 * voters.filter(({ isThere }) => isThere).length <= voters.length
}

export function LogState({ state, isReadOnly }: LogStatus) {
  if (isReadOnly) return <span class="state risk">read-only</span>
  if (state.some(lacksQuorum)) return <span class="state wrong">no quorum</span>
  if (state.some(({ voters }) => voters.some(({ isThere }) => !isThere)))
    return <span class="state risk">writable, with an unreachable voter</span>
  return <span class="state fine">writable</span>
}

function Create({ existing }: { existing: LogStatus[] | undefined }) {
  const namespaces = useOwnNamespaces()
  const create = async (form: FormData) => {
    const log = await newStoredNameIn(form, existing)
    const options = { partitions: numberIn(form, 'partitions'), replicas: numberIn(form, 'replicas') }
    await post('/v1/log/create', { log, options })
    goTo('logs', log)
    return `The log ${nameText(log)} was created.`
  }
  return (
    <Ask label="New log…" title="New log" verb="Create" needs={namespaces.length > 0} act={create}>
      <NameField namespaces={namespaces} />
      <NumberField label="Partitions" name="partitions" value={1} min={1} max={1_000} />
      <label>
        Replication factor
        <select name="replicas">
          <option>1</option>
          <option selected>3</option>
          <option>5</option>
        </select>
      </label>
      <p class="soft">Partitions can be added later. The replication factor cannot be changed.</p>
    </Ask>
  )
}
