/** Stores the messages that arrive over a link in this cluster. */
import { linkHeaders, sendHeaders, stampHeaders } from '../../base/message/headers.ts'
import { isExpected } from '../../base/tasks.ts'
import type { TopicName } from '../../base/types.ts'
import { recordSize } from '../../base/wire/body.ts'
import { getOrAdd } from '../../base/wire/maps.ts'
import { isSubjectName, subjectHeaders } from '../../base/wire/subject.ts'
import type { Trail } from '../../messaging/forward/born-positions.ts'
import { preparing, refusals, type Store, sending } from '../../messaging/forward/destination.ts'
import { FlowBlocked, type Outcome } from '../../messaging/forward/forwarder.ts'
import type { Parcel } from '../../messaging/forward/parcel.ts'
import { attributesIn } from '../../messaging/lending/headers.ts'
import type { LogEntry } from '../../messaging/log/catalog/entries.ts'
import { qosOf } from '../../messaging/subject/message.ts'
import { codecOf } from '../../messaging/topic/codec.ts'
import type { Envelope } from '../envelope.ts'
import type { ForwardParts } from '../forward/parts.ts'
import type { SubjectLogs } from '../forward/subject-logs.ts'
import { retainedOrigin } from '../forward/subject-source.ts'
import { isEcho, needlessEchoes } from './echoes.ts'
import { filterCovers } from './flows.ts'
import { type Layout, layOutLog, layOutTopic } from './layout.ts'
import { create, type End, storedOf } from './sources.ts'

export interface LinkParts extends ForwardParts {
  readonly subjectLogs: SubjectLogs
}

/** The receiving end of one run. */
interface Entrance extends End {
  /** The id of this cluster. */
  readonly mesh: string
  readonly layout: Layout | undefined
  readonly trail: Trail
}

const depositorOf = ({ link, channel }: End) => `link/${link}/${channel.kind}`
const idOf = ({ origin, position }: Parcel) => `${origin}/${position}`

/** Rejects with the reason for which the destination takes nothing now. */
export async function store(parts: LinkParts, end: Entrance, parcels: readonly Parcel[]): Promise<Outcome> {
  const { pressure, usage, logs, topics } = parts
  const name = storedOf(end)
  if (pressure.shortage !== undefined) throw new FlowBlocked(`the receiving peer is low on ${pressure.shortage}`)
  usage.requireStorage(end.namespace)
  await create(parts, end, 'destination')
  switch (end.channel.kind) {
    case 'queue':
      return queueStore(parts, end, name)(parcels)
    case 'log': {
      if (end.layout !== undefined) await layOutLog(parts, await logs.naming.lookUp(name), end.layout)
      const log = await logs.naming.lookUp(name)
      const path = { name: depositorOf(end), partitions: log.partitions }
      return logs.deposits.inLog(log, { name: path.name, isOrdered: true, path }, end.trail)(parcels)
    }
    case 'topic': {
      if (end.layout !== undefined) await layOutTopic(parts, name, end.layout)
      const topic = topics.own<Uint8Array>(name, codecOf('bytes'), topics.gate)
      return sending((parcel) => topic.publish(parcel.value, { key: parcel.key, headers: withId(parcel) }))(parcels)
    }
    case 'subject': {
      const needless = await needlessEchoes(parts, end, parcels)
      const unlessNeedless = (parcel: Parcel) => (needless.has(parcel) ? undefined : parcel)
      return preparing(unlessNeedless, (kept) => storeSubjects(parts, end, kept))(parcels)
    }
  }
}

function withId(parcel: Parcel): Parcel['headers'] {
  return { ...parcel.headers, [stampHeaders.id]: idOf(parcel) }
}

function queueStore({ logs, queues, clock }: LinkParts, end: End, name: TopicName): Store {
  const { intake } = queues.rules
  const log = logs.queues.catalog.find(name)
  let last: [given: Parcel['headers'], ruled: Parcel['headers']] | undefined
  const ruled = (headers: Parcel['headers']) => {
    if (last?.[0] === headers) return last[1]
    const { expires } = attributesIn(headers)
    const rank = Math.min(255, Number(headers[sendHeaders.rank]) || 0)
    const expiresMs = expires === undefined ? undefined : Math.max(1, expires - clock.now())
    last = [headers, { ...headers, ...intake.headersFor(name, { rank, expiresMs }) }]
    return last[1]
  }
  if (log !== undefined)
    return preparing(
      (parcel) => ({
        ...parcel,
        key: log.isFifo ? (parcel.key ?? end.link) : parcel.key,
        headers: ruled(parcel.headers),
      }),
      logs.deposits.inQueue(log, { name: depositorOf(end), isOrdered: false }),
    )
  const sender = queues.senderTo(name, codecOf('bytes'), logs.topics.gate)
  const mustAdmit = intake.mustAdmit(name, undefined)
  const send = async (parcel: Parcel) => {
    const { value, key } = parcel
    const headers = { ...ruled(withId(parcel)), [sendHeaders.dedup]: `${end.link}/${idOf(parcel)}` }
    if (mustAdmit) await intake.requireRoom(name, { value, key, headers })
    await sender.publish(value, { key, headers })
  }
  return sending(send, () => mustAdmit)
}

/**
 * A subject has no leader that could drop a repeat. So the bound logs get each message from the link itself, with the
 * position that it has at its source, and their bindings skip the published message.
 */
async function storeSubjects(parts: LinkParts, end: Entrance, parcels: readonly Parcel[]): Promise<Outcome> {
  const { subjectLogs } = parts
  const isAllowed = ({ key = '' }: Parcel) =>
    isSubjectName(key) && end.channel.names.some((filter) => filterCovers(filter, key))
  if (!parcels.every(isAllowed)) throw new FlowBlocked('the link has no flow for the subject of a message')
  const logsOf = subjectLogs.matcher(end.namespace)
  const byLog = new Map<LogEntry, Parcel[]>()
  const storedIn = new Map<Parcel, string[]>()
  for (const parcel of parcels) {
    // The logs have stored an echo when it was first published.
    if (isEcho(parcel, end.mesh)) for (const { id } of logsOf(parcel)) getOrAdd(storedIn, parcel, () => []).push(id)
    else if (!parcel.origin.startsWith(retainedOrigin))
      for (const entry of logsOf(parcel)) getOrAdd(byLog, entry, () => []).push(parcel)
  }
  for (const [entry, own] of byLog) {
    const { count, refused, problem } = await subjectLogs.storeIn(entry, depositorOf(end))(own)
    if (count < own.length) return { count: 0, problem }
    // The binding makes a dead letter of a message that its log refuses.
    const skipped = new Map(refused)
    for (const [at, parcel] of own.entries()) if (!skipped.has(at)) getOrAdd(storedIn, parcel, () => []).push(entry.id)
  }
  return publish(parts, end, parcels, storedIn)
}

async function publish(
  parts: LinkParts,
  end: End,
  parcels: readonly Parcel[],
  storedIn: Map<Parcel, string[]>,
): Promise<Outcome> {
  const refused: [number, string][] = []
  let [count, at] = [parcels.length, 0]
  const onFailed = (tag: number) => {
    count = Math.min(count, tag)
  }
  const outcomes = { isConfirmed: true, onRouted: () => at, onStored() {}, onFailed }
  const producer = parts.enter(end.namespace).producer({ outcomes, hold() {} })
  try {
    for (const [index, parcel] of parcels.entries()) {
      at = index
      try {
        const sent = producer.send(envelopeOf(parts, end, parcel, storedIn.get(parcel)), parcel.value)
        if (sent !== undefined) await sent
      } catch (error) {
        if (!isExpected(error, refusals)) throw error
        refused.push([at, Object(error).message])
      }
    }
  } finally {
    await producer.stored()
  }
  const problem = count < parcels.length ? 'the subscribers or the bound queues of a subject have no room' : undefined
  return { count, refused: refused.filter(([index]) => index < count), problem }
}

/** Throws `RecordTooLarge`. */
function envelopeOf({ clock }: LinkParts, { link }: End, parcel: Parcel, storedIn: string[] | undefined): Envelope {
  const {
    [subjectHeaders.qos]: _,
    [subjectHeaders.retain]: stamp,
    [sendHeaders.expires]: expires,
    ...others
  } = withId(parcel)
  const headers = storedIn === undefined ? others : { ...others, [linkHeaders.storedIn]: storedIn.join(' ') }
  recordSize({ ...parcel, headers })
  return {
    ...{ exchange: undefined, routes: [], rank: 0, headers, dedupId: `${link}/${idOf(parcel)}` },
    subject: { name: parcel.key as string, qos: qosOf(parcel.headers), retain: stamp !== undefined },
    expiresMs: expires === undefined ? undefined : Math.max(1, Number(expires) - clock.now()),
  }
}
