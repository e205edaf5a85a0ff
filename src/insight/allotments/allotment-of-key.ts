/** An allotment: the share of a key's rate that a region or an Envoy holds. */
export interface AllotmentOfKey {
  /** The region of the node. Absent if it has none. */
  readonly region?: string
  readonly node: string
  /** Rounded down to tenths. */
  readonly percent: number
  /** Present if an Envoy holds the allotment: the number by which its node identifies it. */
  readonly proxy?: number
}

/** `n1 for eu 60 %`, `an Envoy at n2 in us 12.5 %`. */
export function allotmentText({ region, node, percent, proxy }: AllotmentOfKey): string {
  const holder = proxy === undefined ? node : `an Envoy at ${node}`
  const place = region === undefined ? '' : ` ${proxy === undefined ? 'for' : 'in'} ${region}`
  return `${holder}${place} ${percent} %`
}
