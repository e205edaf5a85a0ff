import { LimiterInstance } from '../../load/limiter-instance.ts'
import { get, type Limit, post, RULE } from '../../load/workload.ts'
import { type Outcomes, outcomeOf } from '../offer.ts'
import { GrpcInstance, grpcOutcomeOf, grpcRequest } from './grpc.ts'

/** Says how a node is asked, with one check in a request. */
export interface Protocol {
  connect(url: string): NodeConnection
  request(key: string, limit: Limit): Buffer
  /** The status is 0 without an answer. */
  outcomeOf(status: number, answer: Buffer): keyof Outcomes
}

export interface NodeConnection {
  /** True after a connection broke. */
  readonly isGone: boolean
  ask(request: Buffer, answered: (status: number, answer: Buffer) => void): void
  close(): void
}

const MS_PER_SECOND = 1_000

/** A request of gubernator carries its limit. `LEAKY_BUCKET` is what Weir calls a token bucket. */
export function gubernatorCheck(key: string, { perSecond, burst }: Limit, hits = 1): object {
  return {
    name: RULE,
    uniqueKey: key,
    hits,
    algorithm: 'LEAKY_BUCKET',
    limit: perSecond,
    duration: MS_PER_SECOND,
    burst,
  }
}

const connect = (url: string) => new LimiterInstance(url)

/** By the name that a job has. */
export const PROTOCOLS = {
  weir: {
    connect,
    request: (key) => post('/v1/check', { rule: RULE, key }),
    outcomeOf: (status, answer) => {
      if (status !== 200) return 'failed'
      return answer.includes('"allowed":true') ? 'allowed' : 'refused'
    },
  },
  'weir-gate': {
    connect,
    request: (key) => get(`/v1/gate?rule=${RULE}&key=${encodeURIComponent(key)}`),
    outcomeOf,
  },
  gubernator: {
    connect,
    request: (key, limit) => {
      return post('/v1/GetRateLimits', { requests: [gubernatorCheck(key, limit)] })
    },
    // The status is also 200 after an error, and then the limiter has not decided.
    outcomeOf: (status, answer) => {
      const text = answer.toString('latin1')
      if (status !== 200 || !/"error": *""/.test(text)) return 'failed'
      return /"status": *"UNDER_LIMIT"/.test(text) ? 'allowed' : 'refused'
    },
  },
  'gubernator-grpc': {
    connect: (url) => new GrpcInstance(url),
    request: grpcRequest,
    outcomeOf: grpcOutcomeOf,
  },
} satisfies Record<string, Protocol>

export type ProtocolName = keyof typeof PROTOCOLS
