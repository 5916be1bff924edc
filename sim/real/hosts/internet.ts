/** A small internet of network namespaces: public hosts, and sites behind masquerading routers. */
import { spawnSync } from 'node:child_process'
import type { Tools } from '../chaos/neighbourhood.ts'
import { type NetworkHost, Networks, whyNoNetworks } from './network.ts'

/** `keep` is Linux's default, and `random` makes the router choose a new port for every connection. */
export type RouterPorts = 'keep' | 'random'

export interface Site {
  host: NetworkHost
  router: NetworkHost
  /** The name of the site's network, and of the host's interface. */
  lan: string
}

const sitesMax = 5

/** Returns the reason why this machine cannot run routers, or undefined if it can. */
export function whyNoRouters(): string | undefined {
  const hasNft = spawnSync('sh', ['-c', withNft('nft --version')]).status === 0
  return whyNoNetworks() ?? (hasNft ? undefined : 'needs nftables')
}

export function withNft(script: string): string {
  return `PATH=$PATH:/usr/sbin; ${script}`
}

/** Public host N has the address 203.0.113.N. Site N has the network 192.168.N.0, and its router is 203.0.113.10N. */
export class Internet {
  readonly #networks: Networks

  private constructor(networks: Networks) {
    this.#networks = networks
  }

  static async on(tools: Pick<Tools, 'use'>): Promise<Internet> {
    const lans = Array.from({ length: sitesMax }, (_, at) => `lan${at + 1}`)
    return new Internet(await Networks.on(tools, ['wan', ...lans]))
  }

  async publicHost(number: number): Promise<NetworkHost> {
    const host = await this.#networks.host()
    await host.join('wan', `203.0.113.${number}/24`)
    return host
  }

  /** Like a home router, the site's router drops the packets that nobody in the site has asked for. */
  async site(number: number, ports: RouterPorts): Promise<Site> {
    const lan = `lan${number}`
    const router = await this.publicHost(100 + number)
    await router.join(lan, `192.168.${number}.1/24`)
    const rules = `table ip router {
      chain outgoing { type nat hook postrouting priority 100; oifname "wan" masquerade ${ports === 'random' ? 'fully-random' : ''}; }
      chain incoming { type filter hook input priority 0; iifname "wan" drop; }
    }`
    await router.run(withNft(`echo 1 > /proc/sys/net/ipv4/ip_forward; echo '${rules}' | nft -f -`))
    const host = await this.#networks.host()
    await host.join(lan, `192.168.${number}.2/24`)
    await host.run(`ip route add default via 192.168.${number}.1`)
    return { host, router, lan }
  }
}
