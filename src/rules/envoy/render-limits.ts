import { type DescriptorDomains, listDescriptorLimits } from './descriptor-tree.ts'

/** Renders each limit as a line, in the form that `/rlconfig` of envoyproxy/ratelimit has. */
export function renderLimits({ levels }: DescriptorDomains): string[] {
  return [...levels].flatMap(([domain, level]) =>
    listDescriptorLimits(level).map(({ pathWithValues = [], counted }) => {
      const { unit = 'UNKNOWN', requestsPerUnit = 0 } = counted?.currentLimit ?? {}
      const name = [domain, ...pathWithValues].join('.')
      const mode = `shadow_mode: ${counted?.mode === 'shadow'}, quota_mode: ${counted?.mode === 'quota'}`
      return `${name}: unit=${unit} requests_per_unit=${requestsPerUnit}, ${mode}`
    }),
  )
}
