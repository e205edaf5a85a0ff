import type { ApplicationTurn, Load } from '../../processes/application.ts'

/** The ways in which an application checks, with their titles, in the order of the table. */
export const ROUTES = {
  redis: 'Redis',
  list: 'Weir, list of nodes',
  sidecar: 'Weir, sidecar',
  embedded: 'Weir, in the application',
} as const

export const LOADS = {
  '64 in flight': { inFlight: 64 },
  '1 in flight': { inFlight: 1 },
  '100/s': { perSecond: 100 },
} as const satisfies Record<string, Load>

export type RouteName = keyof typeof ROUTES
export type LoadName = keyof typeof LOADS

/** One turn of each route for each round. */
export type RouteTurns = Readonly<Record<RouteName, readonly ApplicationTurn[]>>
export type LoadTurns = Readonly<Record<LoadName, RouteTurns>>

export interface ApplicationFindings {
  /** All processes talk directly, on loopback. */
  readonly local: LoadTurns
  /** A relay delays what goes to another machine. */
  readonly remote: LoadTurns
  /** What the relay adds to a round trip, measured without load. */
  readonly addedRoundTripUs: number
}

/** What the manual recommends. */
export const RECOMMENDED = { overshoot: '25%', onPartition: 'fair' } as const

export const TYPICAL_ROUTES = {
  redis: ROUTES.redis,
  overshoot: 'sidecar, recommended',
  sidecar: 'sidecar, exact',
  list: 'list of nodes, exact',
} as const

export type TypicalRoute = keyof typeof TYPICAL_ROUTES

/** The typical workload at one load, for a fleet of one size. */
export interface TypicalFinding {
  readonly nodes: number
  readonly load: string
  readonly turns: Readonly<Record<TypicalRoute, readonly ApplicationTurn[]>>
  /** Of Redis or of the median node, after the turns. */
  readonly memory: Readonly<Record<TypicalRoute, Memory>>
}

/** In MB. The resident memory includes program files, which all processes of a machine share. */
export interface Memory {
  readonly private: number
  readonly resident: number
}

/** What the relay should add to a round trip. */
export const ROUND_TRIP_MS = 0.5
