/** Members that are views themselves, because their users keep them. */
type NestedViews<Target> = { readonly [Name in keyof Target]?: NestedViews<Target[Name]> }

/**
 * An object with the members of `current()`, which passes each call and each read on to what `current` returns
 * at that time. All of these must have the same members. It is no `Proxy`, because checks pass through it.
 */
export function liveView<Target extends object>(
  current: () => Target,
  nested: NestedViews<Target> = {},
): Target {
  const members = current as () => Record<string, (...values: unknown[]) => unknown>
  const view = {}
  for (let owner = current(); owner !== Object.prototype; owner = Object.getPrototypeOf(owner)) {
    for (const [name, { value }] of Object.entries(Object.getOwnPropertyDescriptors(owner))) {
      if (Object.hasOwn(view, name)) continue
      const get = () => members()[name] as object
      const call = (...values: unknown[]) => members()[name]?.(...values)
      const inner = Object.hasOwn(nested, name) && nested[name as keyof Target]
      const fixed = inner ? liveView(get, inner) : typeof value === 'function' && call
      Object.defineProperty(view, name, fixed ? { value: fixed, writable: true } : { get })
    }
  }
  return view as Target
}
