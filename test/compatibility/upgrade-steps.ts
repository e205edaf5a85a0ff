/** The rules file of a release after the steps of the changelog. The samples themselves never change. */
export function upgradedRules(text: string): string {
  return text
    .replace(/(,|\n +) ?decided_by: local/g, (_, before: string) => {
      const separator = before === ',' ? ', ' : before
      return `${separator}overshoot: 25%${separator}on_partition: fair`
    })
    .replace(/on_partition: share,?\s+partition_weights: demand/g, 'on_partition: fair')
    .replace(/\s+partition_weights: nodes,/g, '')
    .replace(/on_partition: majority/g, 'on_partition: share')
}
