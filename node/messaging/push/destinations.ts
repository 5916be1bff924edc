/**
 * Decides which HTTP endpoints a peer may call. The host of a URL must be listed, and so must each address that is not
 * public. Any user who sets a push could otherwise reach the services behind the peer's firewall.
 */
import { BlockList, isIP } from 'node:net'

interface Rule {
  /** A host name, `*.SUFFIX`, or `*`. */
  readonly name?: string
  readonly ranges?: BlockList
  readonly port?: number | undefined
}

/** IANA's special-purpose ranges, multicast, and the address of Azure's host agent. */
const special = `0.0.0.0/8 10.0.0.0/8 100.64.0.0/10 127.0.0.0/8 168.63.129.16/32 169.254.0.0/16 172.16.0.0/12
  192.0.0.0/24 192.0.2.0/24 192.88.99.0/24 192.168.0.0/16 198.18.0.0/15 198.51.100.0/24 203.0.113.0/24 224.0.0.0/3
  2001::/23 2001:db8::/32 2002::/16 3fff::/20`
let specialRanges: BlockList | undefined

const familyOf = (address: string) => (isIP(address) === 4 ? 'ipv4' : 'ipv6')

function rangesOf(texts: readonly string[]): BlockList {
  const ranges = new BlockList()
  for (const [address = '', bits] of texts.map((text) => text.split('/')))
    if (bits === undefined) ranges.addAddress(address, familyOf(address))
    else ranges.addSubnet(address, Number(bits), familyOf(address))
  return ranges
}

function isPublic(address: string): boolean {
  // Only 2000::/3 is routed. The other IPv6 ranges include those that wrap an IPv4 address.
  if (isIP(address) !== 4 && !/^[23][\da-f]{3}:/i.test(address)) return false
  specialRanges ??= rangesOf(special.split(/\s+/))
  return !specialRanges.check(address, familyOf(address))
}

/** Returns undefined unless the text is an entry of `PeerOptions.allowPush`. */
export function ruleOf(text: string): Rule | undefined {
  const [, bracketed, plain, digits] = /^(?:\[(.+)\]|([^:]+))(?::([1-9]\d{0,4}))?$/.exec(text) ?? []
  const [host, port] = [(bracketed ?? plain ?? text).toLowerCase(), digits === undefined ? undefined : Number(digits)]
  if (port !== undefined && port > 65_535) return undefined
  if (host === 'loopback') return { name: 'localhost', ranges: rangesOf(['127.0.0.0/8', '::1']), port }
  const [, address = '', bits = '0'] = /^([^/%]+)(?:\/(\d{1,3}))?$/.exec(host) ?? []
  if (isIP(address))
    return Number(bits) > (isIP(address) === 4 ? 32 : 128) ? undefined : { ranges: rangesOf([host]), port }
  return /^(\*|(\*\.)?([\w-]+\.)*[a-z_][\w-]*)$/.test(host) ? { name: host, port } : undefined
}

/** Returns the host name or the IP address in a URL. */
export function hostOf({ hostname }: URL): string {
  return hostname.replace(/^\[|\]$/g, '')
}

export class Destinations {
  readonly #rules: readonly Rule[]

  constructor(allowed: readonly string[]) {
    this.#rules = allowed.flatMap((text) => ruleOf(text) ?? [])
  }

  /** Whether the URL's host is listed. Check the addresses of a host name with `allowsAddress`. */
  allows(url: URL): boolean {
    const host = hostOf(url).replace(/\.$/, '')
    const rules = this.#rulesFor(url)
    if (isIP(host)) return isListed(rules, host) || (isPublic(host) && rules.some(({ name }) => name === '*'))
    return rules.some(({ name }) => (name?.startsWith('*') ? host.endsWith(name.slice(1)) : host === name))
  }

  allowsAddress(url: URL, address: string): boolean {
    return isPublic(address) || isListed(this.#rulesFor(url), address)
  }

  #rulesFor(url: URL): Rule[] {
    const wanted = Number(url.port || (url.protocol === 'https:' ? 443 : 80))
    return this.#rules.filter(({ port = wanted }) => port === wanted)
  }
}

function isListed(rules: readonly Rule[], address: string): boolean {
  return rules.some(({ ranges }) => ranges?.check(address, familyOf(address)))
}
