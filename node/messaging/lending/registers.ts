/** The lending core stores its state as JSON in the registers of a log. */
import type { Replica } from '../log/contract.ts'

export function jsonIn<T>(registers: Replica['registers'], name: string): T | undefined {
  const register = registers.get(name)
  return register && JSON.parse(Buffer.from(register.value).toString())
}

/** Undefined becomes the empty value, which deletes a register. */
export function registerValueOf(value: object | undefined): Uint8Array {
  return Buffer.from(JSON.stringify(value) ?? '')
}
