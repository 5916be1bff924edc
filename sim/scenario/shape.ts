/** The schema of scenario files. Times are relative to the start of the run. */
import { z } from 'zod'
import { type FaultKind, faults } from '../fault/kinds.ts'
import { anyDuration, comparison, duration, linkShape, says, sizeRange, whole } from './measure.ts'
import { type Find, refs } from './refs.ts'

const groupTypes = ['shared', 'key-shared', 'exclusive', 'failover'] as const

const name = z
  .string(says('takes a name'))
  .regex(/^[a-z][a-z0-9]*$/, says('takes a name of small letters and digits, as `left`'))
const topic = z.string(says('takes the name of a topic')).min(1, says('takes the name of a topic'))

const peers = z.strictObject({
  count: whole(1, 1_000),
  ephemeral: z.boolean(says('takes true or false')).optional(),
  guest: z.boolean(says('takes true or false')).optional(),
  zone: name.optional(),
  router: z.boolean(says('takes true or false')).optional(),
  skew: anyDuration.optional(),
  drift: z.number(says('takes ms a second')).min(-900).max(900).optional(),
})

const shareText = 'takes a share from 0 to 1'
const share = z.number(says(shareText)).min(0, says(shareText)).max(1, says(shareText))

const publish = z.strictObject({
  by: refs,
  topic,
  every: duration.pipe(z.number().positive(says('takes a time above 0'))),
  burst: whole(1, 10_000).default(1),
  bytes: sizeRange.default({ min: 100, max: 100 }),
  confirm: z
    .union([whole(0, 16), z.literal('auto')], says("takes a number of copies from 0 to 16, or 'auto'"))
    .default('auto'),
  from: duration.default(1_000),
  until: duration.optional(),
  count: whole(1, 1_000_000).optional(),
  keys: whole(1, 10_000).optional(),
})

const read = z.strictObject({
  by: refs,
  topic,
  from: z.enum(['earliest', 'latest'], says("takes 'earliest' or 'latest'")).default('earliest'),
  name: z.string(says('takes a name')).optional(),
  acks: share.optional(),
  slow: duration.optional(),
  start: duration.default(1_000),
  end: duration.optional(),
})

const group = z.strictObject({
  by: refs,
  topic,
  name: z
    .string(says('takes a name'))
    .regex(/^[A-Za-z0-9_-]{1,100}$/, says('takes a name of letters, digits, _ and -')),
  type: z.enum(groupTypes, says(`takes one of ${groupTypes.join(', ')}`)).default('shared'),
  from: z.enum(['earliest', 'latest'], says("takes 'earliest' or 'latest'")).default('earliest'),
  lease: duration.pipe(z.number().min(1_000, says('takes a time from 1s'))).default(5_000),
  receives: whole(1, 1_000).default(5),
  concurrency: whole(1, 1_000).default(8),
  work: duration.default(20),
  nacks: share.default(0),
  hangs: share.default(0),
  extends: share.default(0),
  poison: whole(1, 1_000_000).optional(),
  start: duration.default(1_000),
  drains: z.array(duration, says('takes a list of times')).default([]),
  away: duration.default(2_000),
})

const faultShapes = Object.fromEntries(
  Object.entries(faults).map(([kind, { scenario }]) => [kind, scenario.optional()]),
) as Record<FaultKind, z.ZodOptional<z.ZodType<(find: Find) => object[]>>>

const event = z
  .strictObject({
    at: duration,
    for: duration.default(0),
    /** If the fault affects several peers, the delay between its start on one peer and on the next. */
    stagger: duration.default(0),
    ...faultShapes,
  })
  .refine((entry) => kindsIn(entry).length === 1, says(`takes one of ${Object.keys(faults).join(', ')}`))

export const expectable = [
  'published',
  'confirmed',
  'delivered',
  'lost',
  'duplicated',
  'outOfOrder',
  'repaired',
  'copies',
  'deliveryP50',
  'deliveryP99',
  'deliveryMax',
  'hopsMax',
  'acked',
  'redelivered',
  'dead',
  'takeoverMax',
  'pauseMax',
] as const
export type Expectable = (typeof expectable)[number]

export const scenarioShape = z.strictObject({
  about: z.string(says('takes a sentence')).optional(),
  seed: whole(0, 2 ** 31).default(1),
  lasts: duration.default(60_000),
  settles: duration.default(120_000),
  network: z.strictObject(linkShape).default({}),
  peers: z.record(
    name,
    z.union([whole(1, 1_000), peers], says('takes a number of peers, or { count, … }')),
    says('takes groups of peers, as `left: 3`'),
  ),
  publish: z.array(publish, says('takes a list')).default([]),
  read: z.array(read, says('takes a list')).default([]),
  groups: z
    .array(group, says('takes a list'))
    .refine(
      (groups) => new Set(groups.map(({ topic, name }) => `${topic}/${name}`)).size === groups.length,
      says('names a group twice: its members stand in one entry, since they share its settings'),
    )
    .default([]),
  hostile: refs.optional(),
  amnesic: refs.optional(),
  freshReaders: whole(1, 1_000).optional(),
  timeline: z.array(event, says('takes a list of faults')).default([]),
  expect: z.partialRecord(z.enum(expectable), comparison).default({}),
})

export type ScenarioText = z.output<typeof scenarioShape>
export type TimelineEntry = z.output<typeof event>

export function kindsIn(entry: Partial<Record<FaultKind, unknown>>): FaultKind[] {
  return (Object.keys(faults) as FaultKind[]).filter((kind) => entry[kind] !== undefined)
}
