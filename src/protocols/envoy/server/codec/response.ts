import { writer as createWriter, type Writer } from 'protons-runtime'
import {
  type DescriptorStatus,
  RATE_LIMIT_UNITS,
  type RateLimitResponse,
  type ResponseHeader,
} from '../../protocol.ts'
import { BYTES, DURATION, tagOf, VARINT, WRAPPED_NUMBER } from './fields.ts'
import { writeStruct } from './struct.ts'

const CODES = { OK: 1, OVER_LIMIT: 2 } as const

const RESPONSE = {
  overallCode: tagOf(1, VARINT),
  statuses: tagOf(2, BYTES),
  responseHeadersToAdd: tagOf(3, BYTES),
  dynamicMetadata: tagOf(6, BYTES),
}
const STATUS = {
  code: tagOf(1, VARINT),
  currentLimit: tagOf(2, BYTES),
  limitRemaining: tagOf(3, VARINT),
  durationUntilReset: tagOf(4, BYTES),
}
const LIMIT = {
  requestsPerUnit: tagOf(1, VARINT),
  unit: tagOf(2, VARINT),
  name: tagOf(3, BYTES),
  unitMultiplier: tagOf(4, BYTES),
}
const HEADER = { key: tagOf(1, BYTES), value: tagOf(2, BYTES) }

/** Encodes a `RateLimitResponse`. Zero and the empty text are the defaults and stay out. */
export function encodeResponse(response: RateLimitResponse): Uint8Array {
  const writer = createWriter()
  writer.uint32(RESPONSE.overallCode).uint32(CODES[response.overallCode])
  for (const status of response.statuses) {
    writeStatus(writer.uint32(RESPONSE.statuses).fork(), status)
    writer.ldelim()
  }
  for (const header of response.responseHeadersToAdd) {
    writeHeader(writer.uint32(RESPONSE.responseHeadersToAdd).fork(), header)
    writer.ldelim()
  }
  if (response.dynamicMetadata !== undefined) {
    writeStruct(writer.uint32(RESPONSE.dynamicMetadata).fork(), response.dynamicMetadata)
    writer.ldelim()
  }
  return writer.finish()
}

function writeStatus(writer: Writer, status: DescriptorStatus): void {
  const { code, currentLimit, limitRemaining, durationUntilResetMs } = status
  writer.uint32(STATUS.code).uint32(CODES[code])
  if (currentLimit !== undefined) {
    const { name, requestsPerUnit, unit, unitMultiplier } = currentLimit
    writer.uint32(STATUS.currentLimit).fork()
    writeNumber(writer, LIMIT.requestsPerUnit, requestsPerUnit)
    writeNumber(writer, LIMIT.unit, RATE_LIMIT_UNITS[unit])
    if (name) writer.uint32(LIMIT.name).string(name)
    if (unitMultiplier !== undefined) {
      writer.uint32(LIMIT.unitMultiplier).fork()
      writeNumber(writer, WRAPPED_NUMBER, unitMultiplier)
      writer.ldelim()
    }
    writer.ldelim()
  }
  writeNumber(writer, STATUS.limitRemaining, limitRemaining)
  if (durationUntilResetMs !== undefined) {
    writer.uint32(STATUS.durationUntilReset).fork()
    writeNumber(writer, DURATION.seconds, Math.floor(durationUntilResetMs / 1_000))
    writeNumber(writer, DURATION.nanos, Math.round((durationUntilResetMs % 1_000) * 1e6))
    writer.ldelim()
  }
}

function writeNumber(writer: Writer, tag: number, value: number): void {
  if (value !== 0) writer.uint32(tag).uint32(value)
}

function writeHeader(writer: Writer, { key, value }: ResponseHeader): void {
  writer.uint32(HEADER.key).string(key).uint32(HEADER.value).string(value)
}
