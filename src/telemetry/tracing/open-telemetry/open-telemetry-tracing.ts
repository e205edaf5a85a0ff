import { setTimeout as after } from 'node:timers/promises'
import {
  type Attributes,
  type Context,
  defaultTextMapGetter,
  ROOT_CONTEXT,
  type Span,
  SpanKind,
  SpanStatusCode,
  TraceFlags,
  type Tracer,
  trace,
} from '@opentelemetry/api'
import { getNumberFromEnv, W3CTraceContextPropagator } from '@opentelemetry/core'
import { detectResources, envDetector, resourceFromAttributes } from '@opentelemetry/resources'
import {
  AlwaysOffSampler,
  BatchSpanProcessor,
  type IdGenerator,
  ParentBasedSampler,
  RandomIdGenerator,
  TracerProvider,
} from '@opentelemetry/sdk-trace'
import type { ClusterEvent } from '../../../../cluster/event.ts'
import type { TraceContext, Verdict } from '../../../../cluster/message.ts'
import type { NodeId } from '../../../../crdt/node-id.ts'
import { currentRelease } from '../../../base/release.ts'
import type { Collector } from '../collector.ts'
import type { CheckResult, TracedRequest, Tracing, TracingOptions } from '../tracing.ts'
import { readSampler } from './sampler.ts'
import { createSpanSender } from './span-sender.ts'

/**
 * Continues the traces of callers, and starts none. A node answers too many requests to trace them
 * all, and often gets its variables from a platform that sets them for all programs.
 */
const CONTINUING = new ParentBasedSampler({ root: new AlwaysOffSampler() })

/** Checks of one request with spans of their own. A batch can have thousands. */
const REQUEST_CHECKS_MAX = 32
/** A stopping node does not wait longer for a collector. */
const CLOSE_TIMEOUT_MS = 1_000

type Event<Type extends ClusterEvent['type']> = Extract<ClusterEvent, { readonly type: Type }>

interface RequestSpan {
  /** The parent of the request's checks. */
  readonly context: Context
  /** How many more of its checks get a span. 0 if the request is not sampled. */
  checksLeft: number
}

/** Sends traces to a collector. */
export class OpenTelemetryTracing implements Tracing {
  readonly #clock = new SpanClock()
  readonly #ids = new SpanIds()
  readonly #propagator = new W3CTraceContextPropagator()
  readonly #provider: TracerProvider
  readonly #tracer: Tracer
  /** Whether the operator has chosen a sampler. The default one only continues traces. */
  readonly #startsTraces: boolean
  /** The request that is being answered. */
  #request: RequestSpan | undefined
  checkSpan: TraceContext | undefined
  /** Checks that other nodes are asked to decide, by the id of their span. */
  readonly #forwards = new Map<string, Span>()
  /** Names of members, by id. */
  readonly #names = new Map<NodeId, string>()

  constructor({ name, log }: TracingOptions, collector: Collector) {
    const release = currentRelease()
    const resource = resourceFromAttributes({
      'service.name': 'weir',
      'service.version': release,
      'service.instance.id': name,
    })
    const sampler = readSampler()
    this.#startsTraces = sampler !== undefined
    const batches = new BatchSpanProcessor({
      exporter: createSpanSender(collector, log),
      maxQueueSize: getNumberFromEnv('OTEL_BSP_MAX_QUEUE_SIZE') ?? 2_048,
      scheduledDelayMillis: getNumberFromEnv('OTEL_BSP_SCHEDULE_DELAY') ?? 5_000,
    })
    this.#provider = new TracerProvider({
      resource: resource.merge(detectResources({ detectors: [envDetector] })),
      idGenerator: this.#ids,
      spanProcessors: [batches],
      sampler: sampler ?? CONTINUING,
    })
    this.#tracer = this.#provider.getTracer('weir', release)
  }

  traceRequest<Result>(request: TracedRequest, answer: () => Result): Result {
    const { name, attributes, header, outcomeOf } = request
    const caller = this.#callerOf(header('traceparent'), header('tracestate'))
    const span = this.#start(name, SpanKind.SERVER, attributes, caller)
    const outer = this.#request
    const checksLeft = span.isRecording() ? REQUEST_CHECKS_MAX : 0
    this.#request = { context: trace.setSpan(caller, span), checksLeft }
    try {
      if (!span.isRecording()) return answer()
      return this.#endWith(span, answer, (result, error) => {
        const { attributes, failure } = outcomeOf(result, error)
        if (failure !== undefined) {
          span.setAttribute('error.type', failure).setStatus({ code: SpanStatusCode.ERROR })
        }
        return attributes
      })
    } finally {
      this.#request = outer
    }
  }

  traceCheck<Now extends CheckResult, Later extends CheckResult>(
    decide: () => Now | Promise<Later>,
    traceparent: string | undefined,
  ): Now | Promise<Later> {
    const parent = this.#parentOfCheck(traceparent)
    const span = parent && this.#start('check', SpanKind.INTERNAL, {}, parent)
    if (span?.isRecording() !== true) return decide()
    this.checkSpan = span.spanContext()
    try {
      return this.#endWith(span, decide, checkAttributes)
    } finally {
      this.checkSpan = undefined
    }
  }

  onClusterEvent(event: ClusterEvent): void {
    switch (event.type) {
      case 'trace_forwarded':
        this.#onForwarded(event)
        break
      case 'forward_result':
        this.#onForwardResult(event)
        break
      case 'trace_decided':
        this.#onDecided(event)
        break
      case 'member':
        this.#names.set(event.id, event.name)
        break
      case 'member_forgotten':
        this.#names.delete(event.id)
        break
    }
  }

  async close(): Promise<void> {
    for (const span of this.#forwards.values()) span.end(this.#clock.nowMs())
    await Promise.race([
      this.#provider.shutdown().catch(() => undefined),
      after(CLOSE_TIMEOUT_MS, undefined, { ref: false }),
    ])
  }

  /** Undefined if the check gets no span. */
  #parentOfCheck(traceparent: string | undefined): Context | undefined {
    const request = this.#request
    if (request !== undefined) return request.checksLeft-- > 0 ? request.context : undefined
    if (typeof traceparent === 'string') return this.#callerOf(traceparent, undefined)
    return this.#startsTraces ? ROOT_CONTEXT : undefined
  }

  #callerOf(traceparent: string | undefined, tracestate: string | undefined): Context {
    return this.#propagator.extract(ROOT_CONTEXT, { traceparent, tracestate }, defaultTextMapGetter)
  }

  #start(name: string, kind: SpanKind, attributes: Attributes, parent: Context): Span {
    return this.#tracer.startSpan(
      name,
      { kind, attributes, startTime: this.#clock.nowMs() },
      parent,
    )
  }

  /** Ends the span when the result is there, with the attributes that describe it. */
  #endWith<Result>(
    span: Span,
    run: () => Result,
    describe: (result: Awaited<Result> | undefined, error?: unknown) => Attributes,
  ): Result {
    const end = (value?: Awaited<Result>, error?: unknown) => {
      span.setAttributes(describe(value, error)).end(this.#clock.nowMs())
    }
    const fail = (error: unknown) => end(undefined, error)
    try {
      const result = run()
      if (result instanceof Promise) result.then(end, fail)
      else end(result as Awaited<Result>)
      return result
    } catch (error) {
      fail(error)
      throw error
    }
  }

  #onForwarded({ peer, rule, trace: { spanId }, parent }: Event<'trace_forwarded'>): void {
    this.#ids.next = spanId
    const attributes = { 'weir.peer': this.#nameOf(peer), 'weir.rule': rule }
    this.#forwards.set(
      spanId,
      this.#start('forward', SpanKind.CLIENT, attributes, remoteParent(parent)),
    )
  }

  #onForwardResult({ result, trace: context }: Event<'forward_result'>): void {
    const span = context && this.#forwards.get(context.spanId)
    if (context === undefined || span === undefined) return
    this.#forwards.delete(context.spanId)
    span.setAttribute('weir.result', result)
    if (result === 'timeout' || result === 'unlinked') {
      const message = result === 'timeout' ? 'no answer in time' : 'the connection was lost'
      span.setStatus({ code: SpanStatusCode.ERROR, message })
    }
    span.end(this.#clock.nowMs())
  }

  #onDecided(event: Event<'trace_decided'>): void {
    const { peer, rule, verdict, decidedByNode, owner } = event
    const attributes = {
      ...verdictAttributes(verdict),
      'weir.rule': rule,
      'weir.peer': this.#nameOf(peer),
      'weir.decided_by': decidedByNode === owner ? 'owner' : 'replica',
      'weir.node': this.#nameOf(decidedByNode),
      ...(owner !== undefined && { 'weir.owner': this.#nameOf(owner) }),
    }
    const span = this.#start('decide', SpanKind.SERVER, attributes, remoteParent(event.trace))
    span.end(this.#clock.nowMs())
  }

  #nameOf(id: NodeId): string {
    return this.#names.get(id) ?? id
  }
}

function remoteParent(context: TraceContext): Context {
  return trace.setSpanContext(ROOT_CONTEXT, {
    ...context,
    traceFlags: TraceFlags.SAMPLED,
    isRemote: true,
  })
}

/**
 * The attributes of spans, which `docs/reference/tracing.md` describes. None contains a key, because keys may
 * be personal data.
 */

/** Who decided a check, and why. */
function checkAttributes(result: CheckResult): Attributes {
  if (result === undefined) return { 'weir.decision': 'allowed', 'weir.reason': 'no_rule' }
  if (result.type === 'reserved') return checkAttributes(result.answer)
  if (result.type === 'rejected') return { 'weir.decision': 'rejected', 'weir.reason': result.code }
  return {
    'weir.rule': result.rule,
    'weir.decision': result.allowed ? 'allowed' : 'refused',
    'weir.reason': result.reason,
    'weir.decided_by': result.decidedBy,
    'weir.owner': result.owner,
    'weir.node': result.node,
    'weir.consistency': result.consistency,
    'weir.overshoot_bound': result.overshootBound,
    'weir.remaining': result.remaining,
  }
}

/** What a node has answered to another node. */
function verdictAttributes(verdict: Verdict): Attributes {
  const isAllowed = verdict === 'allowed'
  const isUndecided = verdict === 'moved' || verdict === 'unknown_rule'
  const decision = isUndecided ? 'none' : 'refused'
  return {
    'weir.decision': isAllowed ? 'allowed' : decision,
    'weir.reason': isAllowed ? 'under_limit' : verdict,
  }
}

/** If `SpanClock` differs from the wall clock by more than this, it jumps to the wall clock. */
const TOLERANCE_MS = 10

/**
 * The time of spans, in milliseconds since 1970 with fractions: most spans are shorter than a
 * millisecond, which is all that `Date.now` shows.
 */
export class SpanClock {
  readonly #monotonicMs: () => number
  readonly #wallMs: () => number
  #offsetMs: number

  constructor(monotonicMs = () => performance.now(), wallMs = Date.now) {
    this.#monotonicMs = monotonicMs
    this.#wallMs = wallMs
    this.#offsetMs = wallMs() - monotonicMs()
  }

  nowMs(): number {
    const nowMs = this.#monotonicMs() + this.#offsetMs
    const errorMs = this.#wallMs() - nowMs
    if (Math.abs(errorMs) <= TOLERANCE_MS) return nowMs
    this.#offsetMs += errorMs
    return nowMs + errorMs
  }
}

/** Random ids, except for spans whose id another node knows already. */
class SpanIds implements IdGenerator {
  readonly #random = new RandomIdGenerator()
  /** The id of the next span. */
  next: string | undefined

  readonly generateTraceId = (): string => this.#random.generateTraceId()

  readonly generateSpanId = (): string => {
    const id = this.next ?? this.#random.generateSpanId()
    this.next = undefined
    return id
  }
}
