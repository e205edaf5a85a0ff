import * as fc from 'fast-check'

/** Runs a property as `fc.assert` does, but returns the outcome instead of throwing. */
export async function outcomeOf<Values>(
  property: fc.Property<Values>,
  parameters: fc.Parameters<Values>,
): Promise<fc.RunDetails<Values>> {
  const { promise, resolve } = Promise.withResolvers<fc.RunDetails<Values>>()
  const plugins = [...(parameters.plugins ?? []), () => ({ onAllRunsComplete: resolve })]
  await fc.assert(property, { ...parameters, plugins, noDefaultPlugins: true })
  return promise
}
