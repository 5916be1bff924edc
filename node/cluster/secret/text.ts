/** The text of a rotated secret, as users pass it to `mesh`: `gvs1.GENERATION.FOUNDING.KEY`, in base64url. */
import { invalidOption } from '../../base/validate.ts'
import { currentOf, type Keyring, type Secret } from './keyring.ts'

const prefix = 'gvs1.'
const pattern = /^gvs1\.([1-9]\d{0,14})\.([\w-]+)\.([\w-]{43})$/

export function encodeSecret(keyring: Keyring): string {
  const { generation, key } = currentOf(keyring)
  return `${prefix}${generation}.${Buffer.from(keyring.mesh).toString('base64url')}.${key}`
}

/** Any other text is a founding secret. Throws `InvalidOption` if the text is the beginning of a rotated secret. */
export function decodeSecret(text: string, option: string): { mesh: string; rotated?: Secret } {
  if (!text.startsWith(prefix)) return { mesh: text }
  const [, generation, founding, key] = pattern.exec(text) ?? []
  if (key === undefined || founding === undefined)
    throw invalidOption(option, 'has a rotated secret that is incomplete: copy all of it')
  return { mesh: Buffer.from(founding, 'base64url').toString(), rotated: { generation: Number(generation), key } }
}
