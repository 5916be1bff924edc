/** MQTT 5's reason codes, and the translation of the core's errors. */

import { isError } from '../../base/errors.ts'
import { BrokerError } from '../../broker/errors.ts'

export const reasons = {
  success: 0x00,
  disconnectWithWill: 0x04,
  noSubscription: 0x11,
  unspecified: 0x80,
  malformed: 0x81,
  protocolError: 0x82,
  unsupportedVersion: 0x84,
  invalidClientId: 0x85,
  notAuthorized: 0x87,
  unavailable: 0x88,
  shuttingDown: 0x8b,
  badAuthenticationMethod: 0x8c,
  takenOver: 0x8e,
  invalidFilter: 0x8f,
  invalidTopic: 0x90,
  receiveMaximum: 0x93,
  invalidAlias: 0x94,
  tooLarge: 0x95,
  quota: 0x97,
  administrative: 0x98,
  invalidPayload: 0x99,
} as const

/** An error that ends the connection, unless the request that caused it has a response with a reason code. */
export class MqttError extends Error {
  readonly reason: number

  constructor(reason: keyof typeof reasons, message: string) {
    super(message)
    this.reason = reasons[reason]
  }
}

export function reasonOf(error: unknown): number {
  if (error instanceof MqttError) return error.reason
  if (isError(error, 'SchemaViolation')) return reasons.invalidPayload
  if (error instanceof BrokerError) {
    if (error.refusal === 'forbidden') return reasons.notAuthorized
    if (error.refusal === 'invalid-name') return reasons.invalidTopic
    if (error.refusal === 'quota') return reasons.quota
  }
  if (isError(error, 'StorageFull')) return reasons.quota
  return isError(error, 'QueueFull') || isError(error, 'RegistryFull') ? reasons.quota : reasons.unspecified
}

/** Returns the code of an MQTT 3 `CONNACK`, or undefined if the server must close the connection without one. */
export function returnCodeOf(reason: number): number | undefined {
  if (reason === reasons.unsupportedVersion) return 1
  if (reason === reasons.invalidClientId) return 2
  if (reason === reasons.unavailable || reason === reasons.quota) return 3
  return reason === reasons.notAuthorized ? 5 : undefined
}
