import type { Observer } from './observer.ts'

type Handlers = { readonly [Event in keyof Observer]-?: NonNullable<Observer[Event]>[] }

/**
 * The handlers of all observers of a world, by event. A world has about forty observers, and most
 * handle two or three of the events: calling only the handlers that exist is faster than asking
 * every observer. Handlers run in the order in which their observers were added, without a `this`.
 */
export class ObserverList implements Handlers {
  readonly onNodeStart: Handlers['onNodeStart'] = []
  readonly onRequest: Handlers['onRequest'] = []
  readonly onAnswer: Handlers['onAnswer'] = []
  readonly onAdmission: Handlers['onAdmission'] = []
  readonly onLeaseIssued: Handlers['onLeaseIssued'] = []
  readonly onBooking: Handlers['onBooking'] = []
  readonly onAdjustment: Handlers['onAdjustment'] = []
  readonly onClaim: Handlers['onClaim'] = []
  readonly onReservationExpiry: Handlers['onReservationExpiry'] = []
  readonly onSend: Handlers['onSend'] = []
  readonly onReceive: Handlers['onReceive'] = []
  readonly onMalformedFrame: Handlers['onMalformedFrame'] = []
  readonly onSnapshotRead: Handlers['onSnapshotRead'] = []
  readonly onEvent: Handlers['onEvent'] = []
  readonly onRuleChange: Handlers['onRuleChange'] = []
  readonly onPercentChange: Handlers['onPercentChange'] = []
  readonly onFault: Handlers['onFault'] = []
  readonly onInterval: Handlers['onInterval'] = []

  add(observer: Observer): void {
    for (const event of Object.keys(this) as (keyof Observer)[]) {
      const handler = observer[event]
      if (handler !== undefined) (this[event] as unknown[]).push(handler)
    }
  }
}
