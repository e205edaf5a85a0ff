/** A share of the limits of a key, and its holder. */
export interface AllotmentOfKey {
  /** Absent if the node has none. */
  readonly region?: string
  readonly node: string
  /** Rounded down to tenths. */
  readonly percent: number
  /** Present if an Envoy proxy of the node uses the part: the node's number for it. */
  readonly proxy?: number
}

/** `n1 for eu 60 %`, `an Envoy at n2 in us 12.5 %`. */
export function allotmentText({ region, node, percent, proxy }: AllotmentOfKey): string {
  const holder = proxy === undefined ? node : `an Envoy at ${node}`
  const place = region === undefined ? '' : ` ${proxy === undefined ? 'for' : 'in'} ${region}`
  return `${holder}${place} ${percent} %`
}
