export { type NetworkHost, Networks, whyNoNetworks } from '../../sim/real/hosts/network.ts'
