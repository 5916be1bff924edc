/** Small components that many views share. */
import type { ComponentChildren } from 'preact'
import { linkTo, place } from './address.ts'
import { peerLabel, useMembers } from './cluster.ts'
import { may, type Needs } from './may.ts'
import { seesCluster } from './me.ts'
import { readable } from './readable.ts'
import { trouble, useHasMajority } from './state.ts'
import { nameText, splitName } from './stored-name.ts'

export function Empty({ children }: { children: ComponentChildren }) {
  return <p class="soft">{children}</p>
}

export const Loading = () => <Empty>{trouble.value === undefined ? 'Loading…' : 'This could not be loaded.'}</Empty>

/** Says that an object does not exist, if the console can know that. */
export function Missing({ noun }: { noun: string }) {
  if (!useHasMajority()) return <Empty>This {noun} is not known while the peer has no majority.</Empty>
  return <Empty>{`This ${noun} does not exist${seesCluster() ? '' : ', or your user may not see it'}.`}</Empty>
}

/** Shows its children only to a user who may read the messages. */
export function IfReadable({ needs, children }: { needs: Needs; children: ComponentChildren }) {
  const isAllowed = may(needs)
  if (isAllowed === undefined) return <Loading />
  return isAllowed ? children : <Empty>Your user may not see these messages.</Empty>
}

/** Says where an object is changed that belongs to a link. Returns undefined for any other object. */
export function ownerOf(name: string, links: readonly { name: string }[] | undefined): ComponentChildren {
  const link = links?.find((each) => name === `link/${each.name}` || name === `link-${each.name}`)
  return link && <a href={linkTo('links', link.name)}>Belongs to the link {link.name}</a>
}

export function Failure({ text }: { text: string }) {
  if (text === '') return null
  return (
    <p class="bad wide" role="alert">
      {readable(text)}
    </p>
  )
}

export function Fact({ name, children }: { name: string; children: ComponentChildren }) {
  return (
    <div>
      <dt>{name}</dt>
      <dd>{children}</dd>
    </div>
  )
}

export function Peer({ id }: { id: string }) {
  useMembers()
  return (
    <a class="id" href={seesCluster() ? linkTo('peers', id) : undefined} title={id}>
      {peerLabel(id)}
    </a>
  )
}

/** A link to a topic, queue, exchange or log. `name` may have a namespace prefix, as in `vhost-shop.orders`. */
export function Named({ view, name }: { view: string; name: string }) {
  return (
    <>
      <a href={linkTo(view, name)}>{splitName(name).name}</a>
      <NamespaceTag namespace={splitName(name).namespace} />
    </>
  )
}

export function NamespaceTag({ namespace }: { namespace: string }) {
  return namespace === '/' ? null : (
    <span class="tag" title="Namespace">
      {namespace}
    </span>
  )
}

interface TitleProps {
  text: string
  /** The breadcrumb links above the title. */
  path?: ComponentChildren
  /** The buttons of the view. */
  children?: ComponentChildren
}

export function Title({ text, path, children }: TitleProps) {
  return (
    <>
      {path !== undefined && <p class="path">{path}</p>}
      <div class="title">
        <h1>{text}</h1>
        <div class="actions">{children}</div>
      </div>
    </>
  )
}

/**
 * The title for the view of one topic, queue, exchange or log. `list` is the title of the corresponding list view, such
 * as `Queues`.
 */
export function NamedTitle({ list, name, children }: { list: string; name: string; children?: ComponentChildren }) {
  const split = splitName(name)
  const path = (
    <>
      <a href={linkTo(list.toLowerCase().replace(' ', '-'))}>{list}</a>
      {split.namespace !== '/' && (
        <>
          {' '}
          in namespace <a href={linkTo('namespaces', split.namespace)}>{split.namespace}</a>
        </>
      )}
    </>
  )
  return (
    <Title text={split.name} path={path}>
      {children}
    </Title>
  )
}

/** The tabs of a view. Each tab has its own address. */
export function Tabs({ at, parts }: { at: string[]; parts: [part: string, label: string][] }) {
  const [view = '', ...names] = at
  const now = place.value.names[names.length] ?? ''
  return (
    <nav class="tabs" aria-label={`About ${nameText(at.at(-1) ?? '')}`}>
      {parts.map(([part, label]) => (
        <a
          key={part}
          href={linkTo(view, ...names, ...(part === '' ? [] : [part]))}
          aria-current={part === now ? 'page' : undefined}
        >
          {label}
        </a>
      ))}
    </nav>
  )
}

/** Separates the elements with commas. */
export function commaList(elements: ComponentChildren[]): ComponentChildren {
  return elements.length === 0 ? '–' : elements.flatMap((element, at) => (at === 0 ? [element] : [', ', element]))
}
