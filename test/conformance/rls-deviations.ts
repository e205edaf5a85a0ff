const ALL_QUOTAS = 'a call is refused if it exceeds all such limits, as in newer versions'
const RETURNED = 'it gives hits back, as Envoy documents it'

/** Cases with another answer than envoyproxy/ratelimit, as docs/applications/envoy.md explains them. */
export const RLS_DEVIATIONS: ReadonlyMap<string, string> = new Map([
  ['quota-01', ALL_QUOTAS],
  ['quota-02', ALL_QUOTAS],
  ['wild-04', 'it matches at every place of a value, as in newer versions'],
  ['hits-05', RETURNED],
  ['budget-09', RETURNED],
  ['hits-06', 'it changes no count'],
  ['conf-01', 'a node does not start with it, and says what is wrong'],
  ['conf-05', 'the limit is an error'],
  ['conf-06', 'the file is an error'],
  ['metric-02', 'metrics show only configured values'],
  [
    'conf-09',
    'it applies to the present window. The local cache of envoyproxy/ratelimit refuses until the window ends',
  ],
])

/** Cases that need a connection. `rls-connections.test.ts` has them. */
export const CONNECTION_CASES: readonly string[] = ['match-16']
