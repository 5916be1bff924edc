import { isIP } from 'node:net'
import { z } from 'zod'
import { limits } from '../base/limits.ts'
import { checkObject, checkOptions, invalidOption } from '../base/validate.ts'
import { type Dialect, dialects, type Protocol, ports, withDialects } from '../serve.ts'
import { type ChaosEvent, type Fault, faults } from './chaos/dice.ts'
import type { Plan } from './plan.ts'

/** The options of `startCluster()`. */
export interface DevOptions {
  /** The number of peers. Default: 1. */
  peers?: number | undefined
  /** The protocols to serve. Default: all. */
  serve?: readonly Protocol[] | undefined
  /** If false, each protocol has its usual port. Default: true. */
  randomPorts?: boolean | undefined
  /** The IP address to listen on. Anybody who reaches it has all permissions. Default: 127.0.0.1. */
  bind?: string | undefined
  /** The host at which Kafka's clients reach the cluster. Default: `bind`, or `localhost` for 0.0.0.0. */
  advertise?: string | undefined
  /** A directory in which the cluster outlives the process. By default, all data is in memory. */
  data?: string | undefined
  /** Parsed definitions, which are applied at the start and after each reset. */
  definitions?: unknown
  /** See `PeerOptions.strict`. */
  strict?: boolean | undefined
  /** See `MqttOptions.dialect`. */
  dialect?: Dialect | undefined
  /** Further endpoints that the peers may call, besides loopback. See `PeerOptions.allowPush`. */
  allowPush?: readonly string[] | undefined
  /** The faults that strike by themselves. With an empty list, faults come only from `inject`. */
  chaos?: readonly Fault[] | undefined
  /** Decides on which occasions the faults strike. Default: 1. */
  seed?: number | undefined
  onFault?: ((event: ChaosEvent) => void) | undefined
  /** The token of the HTTP API. Default: a random token. */
  token?: string | undefined
}

const flag = z.boolean().optional().describe('takes true or false')
const text = z.string().min(1).optional().describe('takes a text')
const protocols = Object.keys(ports) as Protocol[]
const devOptions = z.strictObject({
  peers: z.int().min(1).max(limits.devPeersMax).optional().describe(`takes 1 to ${limits.devPeersMax}`),
  serve: z
    .array(z.enum(protocols))
    .optional()
    .describe(`takes a list of ${protocols.join(', ')}`),
  randomPorts: flag,
  bind: z.string().refine(isIP).optional().describe('takes an IP address, such as 0.0.0.0'),
  advertise: text,
  data: text,
  strict: flag,
  dialect: z
    .enum(dialects)
    .optional()
    .describe(`takes ${dialects.join(' or ')}`),
  allowPush: z.array(z.string()).optional().describe('takes a list of hosts or addresses'),
  definitions: z.unknown().optional(),
  token: text,
  chaos: z
    .array(z.enum(faults))
    .optional()
    .describe(`takes a list of ${faults.join(', ')}`),
  seed: z.int().min(0).optional().describe('takes a whole number'),
  onFault: z
    .custom((act) => typeof act === 'function')
    .optional()
    .describe('takes a function'),
})

/** Throws `InvalidOption`. */
export function planOf(options: DevOptions): Plan {
  checkObject('options', options)
  const checked = checkOptions(devOptions, options)
  const { serve = protocols, randomPorts: hasRandomPorts = true, bind = '127.0.0.1', advertise, peers = 1 } = checked
  if (advertise !== undefined && /:\d+$/.test(advertise) && peers > 1)
    throw invalidOption('advertise', 'can have a port only with one peer')
  if (checked.seed !== undefined && checked.chaos === undefined) throw invalidOption('seed', 'needs `chaos`')
  const { dialect } = checked
  if (dialect !== undefined && !serve.some((protocol) => withDialects.includes(protocol)))
    throw invalidOption('dialect', 'needs amqp, mqtt or stomp in `serve`')
  return { bind, advertise, hasRandomPorts, dialect, protocols: [...new Set(serve)] }
}
