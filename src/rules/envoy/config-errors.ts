import { errorAt, type Path, quote, type UnlocatedError } from '../../base/documents/diagnostic.ts'
import { firstCovering } from '../matching/pattern-index.ts'
import { isMapping, type Mapping } from '../validation/limit-errors.ts'
import { DESCRIPTOR_PROPERTIES, UNITS } from './config-schema.ts'

/**
 * Finds errors in a configuration beyond the types of its fields. Accepts any value, so that one
 * error does not hide another.
 */
export function findConfigErrors(config: unknown): UnlocatedError[] {
  return isMapping(config) ? validateLevel(['descriptors'], config.descriptors) : []
}

/** If the unknown property is one of descriptors, says where it belongs. */
export function describeMisplaced(error: UnlocatedError): UnlocatedError {
  const name = error.path.at(-1) ?? ''
  if (error.code !== 'unknown_property' || !DESCRIPTOR_PROPERTIES.has(name)) return error
  const message = `property ${quote(name)} has no effect here: move it into a descriptor, beside "key"`
  return { ...error, message }
}

function validateLevel(path: Path, descriptors: unknown): UnlocatedError[] {
  if (!Array.isArray(descriptors)) return []
  const seen = new Map<string, number>()
  return descriptors.flatMap((descriptor: unknown, index): UnlocatedError[] => {
    if (!isMapping(descriptor)) return []
    const place = [...path, `${index}`]
    const { key, value = '', descriptors: inner, rate_limit: limit } = descriptor
    const id = JSON.stringify([key, value])
    const first = seen.get(id)
    if (first === undefined) seen.set(id, index)
    const name =
      value === '' ? quote(String(key)) : `${quote(String(key))} = ${quote(String(value))}`
    const message = `descriptor ${name} is already ${path.at(-1)}[${first}]: keep one`
    return [
      ...(first === undefined ? [] : [errorAt('descriptor_repeated', place, 'value', message)]),
      ...validateSharing(place, descriptor),
      ...(isMapping(limit) ? validateLimit([...place, 'rate_limit'], limit) : []),
      ...validateLevel([...place, 'descriptors'], inner),
    ]
  })
}

function validateSharing(path: Path, { key, value, share_threshold: isShared }: Mapping) {
  if (isShared !== true || `${key}${value ?? ''}`.includes('*')) return []
  const message = 'share_threshold needs a value with a *: add the *, or remove it'
  return [errorAt('property_alone', [...path, 'share_threshold'], 'key', message)]
}

function validateLimit(path: Path, limit: Mapping): UnlocatedError[] {
  const { name, replaces, unlimited, unit, requests_per_unit: requests } = limit
  const errors: UnlocatedError[] = []
  if (unlimited === true) {
    if (unit !== undefined) {
      const message = 'unit has no meaning with unlimited: remove one of them'
      errors.push(errorAt('property_alone', [...path, 'unit'], 'key', message))
    }
  } else {
    if (unit === undefined) {
      const message = `missing property "unit": add one of ${UNITS.join(', ')}`
      errors.push(errorAt('missing_property', path, 'value', message))
    }
    if (requests === undefined) {
      const message = 'missing property "requests_per_unit": add it, or write unlimited: true'
      errors.push(errorAt('missing_property', path, 'value', message))
    }
  }
  for (const [index, replaced] of (Array.isArray(replaces) ? replaces : []).entries()) {
    if (typeof name !== 'string' || !isMapping(replaced) || replaced.name !== name) continue
    const message = `limit ${quote(name)} replaces itself: remove this name`
    errors.push(errorAt('malformed_value', [...path, 'replaces', `${index}`], 'value', message))
  }
  return errors
}

/** Finds descriptors that no call reaches. */
export function findConfigWarnings(config: Mapping): UnlocatedError[] {
  return warnLevel(['descriptors'], config.descriptors)
}

function warnLevel(path: Path, descriptors: unknown): UnlocatedError[] {
  const all: readonly Mapping[] = Array.isArray(descriptors) ? descriptors : []
  const wildcards = all.filter(({ value }) => typeof value === 'string' && value.includes('*'))
  // By key. They are taken in the order of the file.
  const covering = new Map<unknown, Iterator<string | undefined>>()
  for (const [key, ofKey] of Map.groupBy(wildcards, ({ key }) => key))
    covering.set(key, firstCovering(ofKey.map(({ value }) => value as string)).values())
  return all.flatMap(({ key, value, descriptors: inner }, index) => {
    const place = [...path, `${index}`]
    const warnings = warnLevel([...place, 'descriptors'], inner)
    if (typeof value !== 'string' || !value.includes('*')) return warnings
    const first = covering.get(key)?.next().value
    if (first === undefined) return warnings
    const message = `${quote(value)} never matches, because ${quote(first)} above it comes first: move it up`
    return [...warnings, errorAt('descriptor_shadowed', [...place, 'value'], 'value', message)]
  })
}
