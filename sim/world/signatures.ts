/** Caches the results of signature checks, because all simulated peers verify the same data in one process. */
import crypto, { KeyObject } from 'node:crypto'
import { createRequire, syncBuiltinESMExports } from 'node:module'

type Verify = (algorithm: unknown, data: unknown, key: unknown, signature: unknown, ...rest: unknown[]) => unknown

/** The maximum number of cached results, at about 500 bytes each. The cache is cleared when it is full. */
const verdictsMax = 20_000

/**
 * Adds the cache to libsodium and to `verify` of node:crypto, even for modules that have already imported `verify`.
 * Returns a function that undoes both patches.
 */
export function rememberVerdicts(): () => void {
  const module = crypto as unknown as { verify: Verify }
  const real = module.verify
  module.verify = remembering(real)
  syncBuiltinESMExports()
  const restoreSodium = rememberInSodium()
  return () => {
    module.verify = real
    syncBuiltinESMExports()
    restoreSodium()
  }
}

interface Sodium {
  crypto_sign_detached(signature: Uint8Array, data: Uint8Array, secretKey: Uint8Array): void
  crypto_sign_verify_detached(signature: Uint8Array, data: Uint8Array, key: Uint8Array): boolean
}

function rememberInSodium(): () => void {
  let sodium: Sodium
  try {
    sodium = createRequire(import.meta.url)('sodium-native')
  } catch {
    // If sodium-native has no binary for this machine, peers verify with node:crypto instead.
    return () => undefined
  }
  const { crypto_sign_verify_detached: verify, crypto_sign_detached: sign } = sodium
  const verdicts = new Map<string, boolean>()
  // The concatenation is unambiguous, because keys and signatures have fixed lengths.
  const questionOf = (...parts: Uint8Array[]) => latin1(Buffer.concat(parts))
  sodium.crypto_sign_verify_detached = (signature, data, key) =>
    cached(verdicts, questionOf(key, signature, data), () => verify(signature, data, key))
  sodium.crypto_sign_detached = (signature, data, secretKey) => {
    sign(signature, data, secretKey)
    // A new signature is valid for the public key, which is the second half of libsodium's secret key.
    cached(verdicts, questionOf(secretKey.subarray(32), signature, data), () => true)
  }
  return () => {
    sodium.crypto_sign_verify_detached = verify
    sodium.crypto_sign_detached = sign
  }
}

function cached<V>(verdicts: Map<string, V>, question: string, verify: () => V): V {
  const known = verdicts.get(question)
  if (known !== undefined) return known
  const verdict = verify()
  if (verdicts.size >= verdictsMax) verdicts.clear()
  verdicts.set(question, verdict)
  return verdict
}

function remembering(real: Verify): Verify {
  const verdicts = new Map<string, unknown>()
  const names = new WeakMap<KeyObject, number>()
  let named = 0
  const nameOf = (key: KeyObject) => {
    const name = names.get(key) ?? named++
    names.set(key, name)
    return name
  }
  return (algorithm, data, key, signature, ...rest) => {
    const plain = algorithm === null && rest.length === 0 && key instanceof KeyObject
    if (!plain || !(data instanceof Uint8Array) || !(signature instanceof Uint8Array))
      return real(algorithm, data, key, signature, ...rest)
    const question = `${nameOf(key)} ${data.length} ${latin1(data)}${latin1(signature)}`
    return cached(verdicts, question, () => real(algorithm, data, key, signature))
  }
}

function latin1(bytes: Uint8Array): string {
  return Buffer.from(bytes.buffer, bytes.byteOffset, bytes.length).toString('latin1')
}
