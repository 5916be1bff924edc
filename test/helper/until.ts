export { until } from '../../sim/real/chaos/until.ts'
