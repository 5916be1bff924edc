/** This page of the web console lists the peer's recent events, including those from before the console was opened. */

import type { ComponentChildren } from 'preact'
import type { PeerEvent } from '../../base/types.ts'
import { Empty, Named, Peer, Title } from './parts.tsx'
import { usePolled } from './state.ts'
import { nameText } from './stored-name.ts'
import { bytes, many, when } from './text.ts'

export function Events() {
  const events = usePolled<PeerEvent[]>('/v1/events/recent')
  const numbered = events?.map((event, number) => ({ event, number })) ?? []
  return (
    <>
      <Title text="Events" />
      {events?.length === 0 && <Empty>There are no events yet.</Empty>}
      <ol class="events">
        {numbered.toReversed().map(({ event, number }) => (
          <li key={number}>
            <time dateTime={new Date(event.time).toISOString()}>{when(event.time)}</time>
            <span class={isBad(event) ? 'bad' : ''}>{sentenceOf(event)}</span>
          </li>
        ))}
      </ol>
    </>
  )
}

const harmless = [
  'friend-joined',
  'friend-left',
  'carrying',
  'released',
  'damage-repaired',
  'topic-deleted',
  'changed',
  'importing',
  'link-changed',
]

function isBad({ type }: PeerEvent): boolean {
  return !harmless.includes(type)
}

const reasons = {
  subscribed: 'a client of this peer subscribes to it',
  carried: 'the peer was configured or requested to store it',
  keeper: 'it was chosen as a replica',
  stored: 'its records are on this disk',
}

const Topic = ({ name }: { name: string }) => <Named view="topics" name={name} />

function sentenceOf(event: PeerEvent): ComponentChildren {
  switch (event.type) {
    case 'friend-joined':
      return [<Peer key="peer" id={event.peer} />, ' connected.']
    case 'friend-left':
      return [<Peer key="peer" id={event.peer} />, ` disconnected: ${event.reason}.`]
    case 'refused':
      return `A connection with ${event.address} was refused: ${event.reason}.`
    case 'carrying':
      return ['This peer stores ', <Topic key="topic" name={event.topic} />, ` because ${reasons[event.because]}.`]
    case 'released':
      return ['This peer no longer stores ', <Topic key="topic" name={event.topic} />, ', because other peers do.']
    case 'topic-deleted':
      return [
        <Peer key="peer" id={event.by} />,
        ` deleted ${nameText(event.topic)} on all peers. This peer had ${many(event.records, 'record')} of it.`,
      ]
    case 'damage-found':
      return [
        `${bytes(event.bytes)} of `,
        <Topic key="topic" name={event.topic} />,
        ` are damaged in ${event.file}. This peer is fetching them from other peers.`,
      ]
    case 'damage-repaired':
      return ['Damaged records of ', <Topic key="topic" name={event.topic} />, ' were restored from another peer.']
    case 'damage-lost':
      return [
        `${bytes(event.bytes)} of `,
        <Topic key="topic" name={event.topic} />,
        ' are lost, because no other peer has a replica.',
      ]
    case 'fork':
      return [
        <Peer key="peer" id={event.publisher} />,
        ' published two versions of the same records on ',
        <Topic key="topic" name={event.topic} />,
        '. Its data directory may have been copied or restored.',
      ]
    case 'misbehaved':
      return [<Peer key="peer" id={event.peer} />, ` violated the protocol: ${event.reason}.`]
    case 'identity-shared':
      return 'Another process uses the key of this peer, perhaps from a copied data directory.'
    case 'identity-new':
      return 'The key in the data directory was missing or damaged, so this peer has a new id.'
    case 'storage-full':
      return ['The disk is full: ', <Topic key="topic" name={event.topic} />, ' could not be written.']
    case 'storage-failed':
      return ['The disk failed while writing ', <Topic key="topic" name={event.topic} />, `: ${event.reason}.`]
    case 'topic-full':
      return [
        <Topic key="topic" name={event.topic} />,
        ' has reached the limit on publishers and accepts no new publishers.',
      ]
    case 'login-refused':
      return `The ${event.protocol.toUpperCase()} login of ${event.user} from ${event.address} was refused: ${event.reason}.`
    case 'changed':
      return `${event.user} at ${event.address} made a change: ${event.action}`
    case 'importing':
      return `${event.isDone ? 'Imported' : 'Importing'} ${event.queue} after an upgrade: ${many(event.moved, 'message')}.`
    case 'link-changed':
      return `The link ${event.link} is ${event.state}${event.reason === undefined ? '' : `: ${event.reason}`}.`
    case 'topic-taken':
    case 'not-joined':
    case 'not-handed-over':
    case 'cluster-apart':
    case 'state-damaged':
    case 'limit-reached':
      return event.reason
    default:
      return otherOf(event)
  }
}

/** Returns a generic description of an event: its type, followed by the name and value of each field. */
function otherOf({ type, time: _, ...rest }: { type: string; time: number }): string {
  const details = Object.entries(rest).map(([name, value]) => `${name} ${value}`)
  return [type.replaceAll('-', ' '), ...details].join(', ')
}
