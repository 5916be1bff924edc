/** The options of `route.ts`, passed as JSON. They have their own file because only chaos peers may load `route.ts`. */
export const routeVariable = 'GRAPEVINE_CHAOS'

export interface RouteOptions {
  name: string
  port: number
  fullFile?: string
}
