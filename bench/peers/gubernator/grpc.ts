import { writer as createWriter } from 'protons-runtime'
import { BYTES, tagOf, VARINT } from '../../../src/protocols/envoy/server/codec/fields.ts'
import { PREFIX_BYTES, packMessage } from '../../../src/protocols/envoy/server/grpc/message.ts'
import { GrpcConnection } from '../../load/grpc-connection.ts'
import { type Limit, RULE } from '../../load/workload.ts'
import type { Outcomes } from '../offer.ts'

const METHOD = { path: '/pb.gubernator.V1/GetRateLimits' }
const CHECKS = tagOf(1, BYTES)
const CHECK = {
  name: tagOf(1, BYTES),
  key: tagOf(2, BYTES),
  hits: tagOf(3, VARINT),
  limit: tagOf(4, VARINT),
  durationMs: tagOf(5, VARINT),
  algorithm: tagOf(6, VARINT),
  burst: tagOf(8, VARINT),
}
const LEAKY_BUCKET = 1
const MS_PER_SECOND = 1_000

/** The message of a call with one check, after the prefix of gRPC. */
export function grpcRequest(key: string, { perSecond, burst }: Limit): Buffer {
  const writer = createWriter().uint32(CHECKS).fork()
  writer.uint32(CHECK.name).string(RULE).uint32(CHECK.key).string(key)
  writer.uint32(CHECK.hits).uint32(1).uint32(CHECK.limit).uint32(perSecond)
  writer.uint32(CHECK.durationMs).uint32(MS_PER_SECOND)
  writer.uint32(CHECK.algorithm).uint32(LEAKY_BUCKET).uint32(CHECK.burst).uint32(burst)
  return packMessage(writer.ldelim().finish())
}

/** After the prefix, the tag of the only answer, and its length in one byte. */
const ANSWER_AT = PREFIX_BYTES + 2
const STATUS = tagOf(1, VARINT)
const LIMIT = tagOf(2, VARINT)

/**
 * Looks only at the first field of the answer. The status is missing if the limit is not exceeded,
 * and the limit is missing after an error.
 */
export function grpcOutcomeOf(_status: number, answer: Buffer): keyof Outcomes {
  if (answer[ANSWER_AT] === LIMIT) return 'allowed'
  return answer[ANSWER_AT] === STATUS ? 'refused' : 'failed'
}

const NO_ANSWER = Buffer.alloc(0)

/** Sends all calls to a node over one connection. */
export class GrpcInstance {
  readonly #opening: Promise<GrpcConnection>
  #connection: GrpcConnection | undefined

  constructor(url: string) {
    this.#opening = GrpcConnection.open(url, METHOD)
    this.#opening.then(
      (connection) => {
        this.#connection = connection
      },
      // Each call reports it.
      () => undefined,
    )
  }

  get isGone(): boolean {
    return this.#connection?.isOpen === false
  }

  async ask(request: Buffer, answered: (status: number, answer: Buffer) => void): Promise<void> {
    try {
      const connection = this.#connection ?? (await this.#opening)
      connection.call(request, (answer) => {
        return answer === undefined ? answered(0, NO_ANSWER) : answered(200, answer)
      })
    } catch {
      answered(0, NO_ANSWER)
    }
  }

  close(): void {
    this.#connection?.close()
  }
}
