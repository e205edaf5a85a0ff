import type {
  QuotaService,
  QuotaSession,
  QuotaStream,
  UsageReport,
} from '../../../../src/protocols/envoy/quota-protocol.ts'

/** Records all events, and assigns nothing by itself. */
export class RecordingQuotas implements QuotaService {
  readonly streams: QuotaStream[] = []
  readonly reports: UsageReport[] = []
  closed = 0
  /** The method that throws. */
  defect: 'open' | 'onReport' | 'onClose' | undefined

  open(stream: QuotaStream): QuotaSession {
    this.#throwIn('open')
    this.streams.push(stream)
    return {
      onReport: (report) => {
        this.#throwIn('onReport')
        this.reports.push(report)
      },
      onClose: () => {
        this.closed++
        this.#throwIn('onClose')
      },
    }
  }

  #throwIn(method: string): void {
    if (this.defect === method) throw new Error(`a defect in ${method}`)
  }
}
