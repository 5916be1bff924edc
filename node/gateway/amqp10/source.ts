/** Converts between the source of a link and the options of a JMS subscription. */
import { type Destination, isTopic, textOf } from '../jms/destination.ts'
import type { NamedSubscription, SubscribeOptions } from '../jms/types.ts'
import type { Fields } from './composites.ts'
import { type Descriptor, described, entriesIn, isTyped, symbolMap, textIn, type Value } from './values.ts'

export type Wanted = Pick<
  SubscribeOptions,
  'destination' | 'selector' | 'noLocal' | 'named' | 'isBrowser' | 'from' | 'more'
>

const selectorFilter: readonly Descriptor[] = [0x468c_0000_0004, 'apache.org:selector-filter:string']
const noLocalFilter: readonly Descriptor[] = [0x468c_0000_0003, 'apache.org:no-local-filter:list']

/** Link names must be unique, so the links of a shared subscription append `|` and a suffix to its name. */
export function subscriptionNameOf(linkName: string): string {
  return linkName.split('|', 1)[0] as string
}

/** Also returns the filters that take effect. The answer must list only those. */
export function wantedBy(
  source: Fields<'source'>,
  destination: Destination,
  linkName: string,
): Wanted & { filter: Value } {
  const filters = [...entriesIn(source.filter)]
  const find = (descriptors: readonly Descriptor[]) =>
    filters.find(([, each]) => isTyped(each) && each.type === 'described' && descriptors.includes(each.descriptor))
  const [selector, noLocal] = [find(selectorFilter), isTopic(destination) ? find(noLocalFilter) : undefined]
  const text = isTyped(selector?.[1]) ? textIn(selector[1].value as Value) : undefined
  const effective = [text === undefined ? undefined : selector, noLocal].filter((each) => each !== undefined)
  return {
    destination,
    selector: text?.trim() || undefined,
    noLocal: noLocal !== undefined,
    isBrowser: source.distributionMode === 'copy' && !isTopic(destination),
    named: isTopic(destination) ? namedBy(source, linkName) : undefined,
    filter: effective.length === 0 ? null : symbolMap(Object.fromEntries(effective)),
  }
}

function namedBy(
  { durable = 0, capabilities = [] }: Fields<'source'>,
  linkName: string,
): NamedSubscription | undefined {
  const isShared = capabilities.includes('shared')
  if (durable === 0 && !isShared) return undefined
  const name = isShared ? subscriptionNameOf(linkName) : linkName
  return { name, isDurable: durable > 0, isShared, isGlobal: capabilities.includes('global') }
}

/** Describes a durable subscription to a client that has attached without a source. */
export function sourceOf({ destination, selector, noLocal, named }: Wanted): Fields<'source'> {
  return {
    address: textOf(destination),
    durable: 2,
    expiryPolicy: 'never',
    distributionMode: 'copy',
    filter: symbolMap({
      'jms-selector': selector ? described(selectorFilter[0] as number, selector) : undefined,
      'no-local': noLocal ? described(noLocalFilter[0] as number, { type: 'list', value: [] }) : undefined,
    }),
    capabilities: ['topic', ...(named?.isShared ? ['shared'] : []), ...(named?.isGlobal ? ['global'] : [])],
  }
}
