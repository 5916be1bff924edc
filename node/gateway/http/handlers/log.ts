/** Handles the routes for logs and their groups. */
import type { LogTarget } from '../../../base/types.ts'
import type { logApi } from '../api/log.ts'
import type { ApiBroker, BrokerLogGroup } from '../broker.ts'
import { searchLog } from '../log-search.ts'
import { deadLettersJsonOf } from '../record-json.ts'
import type { Body, Handlers } from '../route.ts'
import { decoderOf } from '../scan.ts'
import { base64Of, valueBytes } from '../value.ts'

export function logHandlers(broker: ApiBroker): Handlers<typeof logApi> {
  const groupOf = ({ log, group, deadLetter }: Body<'POST /v1/log/group/dead'>) =>
    broker.log(log).group(group, { ...(deadLetter !== undefined && { deadLetter }) })
  const unownedGroupOf = async ({ log, group }: Body<'POST /v1/log/group/delete'>): Promise<BrokerLogGroup> => {
    await broker.requireUnowned({ kind: 'log-group', source: log, name: group })
    return broker.log(log).group(group)
  }
  return {
    'GET /v1/logs': () => broker.peer.logs(),
    'POST /v1/log/create': ({ body: { log, options, codec } }) => broker.log(log, options).create(codec),
    'POST /v1/log/append': ({ body: { log, value, encoding, ...options } }) =>
      broker.log(log).append(valueBytes(value, encoding), options),
    'POST /v1/log/append-many': ({ body: { log, records, ...options } }) =>
      broker.log(log).appendMany(
        records.map((record) => ({ ...record, value: valueBytes(record.value, 'base64') })),
        options,
      ),
    'POST /v1/log/recover': ({ body: { log, ...options } }) => broker.log(log).recover(options),
    'POST /v1/log/latest': async ({ body: { log, key, ...options } }) => {
      const record = await broker.log(log).latest(key, options)
      return record === undefined ? {} : { record: { ...record, value: base64Of(record.value) } }
    },
    'POST /v1/log/settings': ({ body }) => broker.log(body.log).settings(),
    'POST /v1/log/configure': ({ body }) => broker.log(body.log).configure(body.settings, body.codec),
    'GET /v1/log': ({ query }) => broker.log(query.log).status(),
    'GET /v1/log/group': ({ query: { log, group } }) => broker.log(log).group(group).status(),
    'POST /v1/log/group/seek': async ({ body: { to, partition, ...group } }) =>
      (await unownedGroupOf(group)).seek(to, { ...(partition !== undefined && { partition }) }),
    'POST /v1/log/group/delete': async ({ body }) => (await unownedGroupOf(body)).delete(),
    'POST /v1/log/group/dead': async ({ body: { max, ...group } }) =>
      deadLettersJsonOf(await groupOf(group).deadLetters({ ...(max !== undefined && { max }) })),
    'POST /v1/log/group/redrive': async ({ body: { max, ids, ...group } }) => ({
      count: await groupOf(group).redrive({ ids, ...(max !== undefined && { max }) }),
    }),
    'POST /v1/log/grow': ({ body }) => broker.log(body.log).grow(body.partitions),
    'POST /v1/log/terminate': ({ body }) => broker.log(body.log).terminate(),
    'POST /v1/log/trim': ({ body: { log, ...place } }) => broker.log(log).trim(place),
    'POST /v1/log/bind': ({ body: { log, from, ...target } }) =>
      broker.log(log).bind({ ...(target as LogTarget), from: typeof from === 'number' ? new Date(from) : from }),
    'POST /v1/log/unbind': ({ body: { log, ...target } }) => broker.log(log).unbind(target as LogTarget),
    'POST /v1/log/delete': ({ body }) => broker.log(body.log).delete(),
    'GET /v1/log/records': ({ query }) =>
      searchLog(broker.log(query.log), query, decoderOf(broker.peer, query.log, query)),
  }
}
