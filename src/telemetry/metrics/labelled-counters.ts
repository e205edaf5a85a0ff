/** Returns a fixed set of label values. The compiler checks that it is complete. */
export function labelValues<Label extends string>(labels: Record<Label, true>): readonly Label[] {
  return Object.keys(labels) as Label[]
}

/** The counter of one label value. */
export class LabelCounter {
  count = 0

  inc(by = 1): void {
    this.count += by
  }
}

/** Creates an object with one entry for each label value. */
export function mapLabels<Label extends string, Value>(
  labels: readonly Label[],
  create: (label: Label) => Value,
): Record<Label, Value> {
  return Object.fromEntries(labels.map((label) => [label, create(label)])) as Record<Label, Value>
}
