/** The routes that create, list, move and delete subscriptions. A partitioned topic has them in each partition. */
import { z } from 'zod'
import { limits } from '../../base/limits.ts'
import type { PartitionGroups, Position } from '../../broker/log-groups.ts'
import { anybody } from '../../broker/permissions.ts'
import { positionOf } from '../pulsar/ids.ts'
import { fitsProperties } from '../pulsar/options.ts'
import { creationRulesOf, requireSubscriptionName } from '../pulsar/subscription.ts'
import { type Topic, topicsIn } from '../pulsar/topics.ts'
import { administeredNamespace, type Call, type Routes, refuse, unlessGone } from './call.ts'
import { nameIn, partitionsIn, singleIn, skipAll, topicsFor } from './topics.ts'

const messageId = z.object({
  ledgerId: z.number(),
  entryId: z.number(),
  batchIndex: z.int().default(-1),
  excluded: z.boolean().default(false),
})
const properties = z
  .record(z.string(), z.string())
  .refine(
    (all) => fitsProperties(Object.entries(all)),
    `Properties may have ${limits.pulsarPropertyCharsMax} characters`,
  )
const wholeNumber = z.coerce.number().refine(Number.isInteger, 'Expected a whole number')

export function subscriptionRoutes(domain: string): Routes {
  const [topic, subscription] = [`${domain}/*/*/*`, `${domain}/*/*/*/subscription/*`]
  const onEach = async (call: Call, act: (groups: PartitionGroups, name: string, topic: Topic) => Promise<void>) => {
    const [topics, name] = [await partitionsIn(call, domain, 'read'), subscriptionIn(call)]
    requireOwnSubscription(call, topics[0] as Topic)
    if (!(await whereFound(topics, (each) => act(each.partition.groups, name, each))))
      refuse(404, `Subscription ${name} not found for topic ${nameIn(call, domain).full}`)
  }
  return {
    [`GET ${topic}/subscriptions`]: async (call) => {
      const topics = await partitionsIn(call, domain, 'read')
      return [...new Set((await Promise.all(topics.map(({ partition }) => partition.groups.list()))).flat())]
    },
    [`PUT ${subscription}`]: async (call) => {
      const [{ full, isPersistent }, name] = [nameIn(call, domain), subscriptionIn(call)]
      if (!isPersistent) refuse(400, 'A non-persistent topic has no durable subscriptions')
      if ((await topicsFor(call).partitionsOf(full)) === 0) await topicsFor(call).open(full, 'read')
      const given = z.object({ properties: properties.nullish() }).parse(call.body ?? {}).properties ?? undefined
      const create = async (each: Topic) => {
        requireOwnSubscription(call, each)
        const start = call.body === undefined ? 'latest' : await positionIn(call, each)
        return each.partition.groups.create(name, {
          ...creationRulesOf(each),
          mustExist: false,
          start,
          properties: given,
        })
      }
      const areNew = await Promise.all((await partitionsIn(call, domain, 'read')).map(create))
      if (!areNew.includes(true)) refuse(409, 'Subscription already exists for topic')
    },
    [`DELETE ${subscription}`]: (call) =>
      onEach(call, (groups, name) => groups.delete(name, call.options.force === true)),
    [`PUT ${subscription}/properties`]: (call) =>
      onEach(call, (groups, name) => groups.setProperties(name, properties.parse(call.body ?? {}))),
    [`GET ${subscription}/properties`]: async (call) => {
      const all = {}
      await onEach(call, async (groups, name) => void Object.assign(all, (await groups.describe(name)).properties))
      return all
    },
    [`GET ${subscription}/replicatedSubscriptionStatus`]: async (call) => {
      const all: Record<string, boolean> = {}
      await onEach(call, async (groups, name, each) => {
        await groups.describe(name)
        all[each.name.full] = false
      })
      return all
    },
    [`POST ${subscription}/replicatedSubscriptionStatus`]: (call) =>
      onEach(call, async (groups, name) => {
        await groups.describe(name)
        if (call.body !== false) refuse(501, 'There is one cluster, so a subscription is not replicated')
      }),
    [`POST ${subscription}/skip_all`]: (call) => onEach(call, (groups, name) => groups.skip(name, 'latest')),
    [`POST ${subscription}/skip/*`]: async (call) => {
      await singleIn(call, domain, 'read')
      await onEach(call, (groups, name) => groups.skip(name, { count: wholeNumber.min(0).parse(call.names[4]) }))
    },
    [`POST ${subscription}/resetcursor/*`]: (call) =>
      onEach(call, (groups, name) => groups.seek(name, { time: wholeNumber.parse(call.names[4]) })),
    [`POST ${subscription}/resetcursor`]: async (call) => {
      await singleIn(call, domain, 'read')
      await onEach(call, async (groups, name, each) => groups.seek(name, await positionIn(call, each)))
    },
    [`POST ${subscription}/expireMessages/*`]: (call) =>
      onEach(call, (groups, name) => groups.skip(name, secondsAgo(call, 4))),
    [`POST ${subscription}/expireMessages`]: async (call) => {
      await singleIn(call, domain, 'read')
      await onEach(call, async (groups, name, each) => groups.skip(name, await positionIn(call, each, 'after')))
    },
    [`POST ${topic}/all_subscription/expireMessages/*`]: async (call) => {
      const topics = await partitionsIn(call, domain, 'read')
      requireOwnSubscription(call, topics[0] as Topic, '')
      await skipAll(topics, secondsAgo(call, 3))
    },
  }
}

export const namespaceSubscriptionRoutes: Routes = {
  'POST namespaces/*/*/clearBacklog': async (call) => skipAll(await allTopicsIn(call), 'latest'),
  'POST namespaces/*/*/clearBacklog/*': async (call) => {
    const name = call.names[2] as string
    await whereFound(await allTopicsIn(call), ({ partition }) => partition.groups.skip(name, 'latest'))
  },
  'POST namespaces/*/*/unsubscribe/*': async (call) => {
    const name = call.names[2] as string
    await whereFound(await allTopicsIn(call), ({ partition }) => partition.groups.delete(name, false))
  },
}

/** Resolves with false if no partition has the subscription. */
async function whereFound(topics: readonly Topic[], act: (topic: Topic) => Promise<void>): Promise<boolean> {
  return (await Promise.all(topics.map((topic) => unlessGone(act(topic).then(() => true))))).includes(true)
}

async function allTopicsIn(call: Call): Promise<Topic[]> {
  const scope = call.broker.enter(anybody, await administeredNamespace(call))
  await call.broker.view.refresh()
  return scope.logs.list().flatMap((log) => topicsIn(scope, log))
}

/** Pulsar's Java client encodes the name of a subscription twice, and Pulsar decodes it twice. */
export function subscriptionIn({ names }: Call): string {
  return decodeURIComponent((names[3] as string).replaceAll('+', ' '))
}

export function requireOwnSubscription(call: Call, topic: Topic, name: string = subscriptionIn(call)): void {
  const { login, broker } = call
  requireSubscriptionName(topic, name, { broker, user: login.user.name, isAdministrator: login.isAdministrator })
}

function secondsAgo({ broker, names }: Call, at: number): Position {
  return { time: broker.clock.now() - 1_000 * wholeNumber.min(0).parse(names[at]) }
}

/** Returns the position before or after the message whose id is the request's body. */
export async function positionIn({ body }: Call, topic: Topic, side: 'before' | 'after' = 'before'): Promise<Position> {
  const { batchIndex, excluded, ...id } = messageId.parse(body)
  const position = positionOf(topic, id)
  if (typeof position === 'string') return position
  const isAfter = excluded !== (side === 'after')
  const [extent] = await topic.partition.groups.locate([wholeNumber.parse(id.entryId)])
  if (!extent) return position
  if (batchIndex < 0) return { offset: extent[isAfter ? 1 : 0] }
  return { offset: Math.min(extent[0] + batchIndex + Number(isAfter), extent[1]) }
}
