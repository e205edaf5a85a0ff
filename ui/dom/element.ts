/**
 * Creates elements. Keys, names and reasons are text from outside: they only become text nodes and
 * attributes without a meaning for scripts.
 */

import { printable } from '../../src/base/terminal/printable.ts'

export type Child = Node | string
type Attributes = Readonly<Record<string, string | number | boolean | undefined>>

export function element<Tag extends keyof HTMLElementTagNameMap>(
  tag: Tag,
  attributes: Attributes = {},
  ...children: readonly Child[]
): HTMLElementTagNameMap[Tag] {
  return filled(document.createElement(tag), attributes, children)
}

const SVG = 'http://www.w3.org/2000/svg'

export function svgElement<Tag extends keyof SVGElementTagNameMap>(
  tag: Tag,
  attributes: Attributes = {},
  ...children: readonly Child[]
): SVGElementTagNameMap[Tag] {
  return filled(document.createElementNS(SVG, tag), attributes, children)
}

function filled<Created extends Element>(
  created: Created,
  attributes: Attributes,
  children: readonly Child[],
): Created {
  for (const [name, value] of Object.entries(attributes)) {
    if (value !== undefined && value !== false)
      created.setAttribute(name, value === true ? '' : `${value}`)
  }
  created.append(...children)
  return created
}

/**
 * A text from outside as a part of a sentence. Its direction does not change that of the rest, and
 * its control characters are visible.
 */
export function isolated(text: string, attributes: Attributes = {}): HTMLElement {
  return element('bdi', attributes, printable(text))
}

/** The element of index.html with this id. */
export function byId<Type extends Element = HTMLElement>(id: string): Type {
  const found = document.getElementById(id)
  if (found === null) throw new Error(`index.html has no element #${id}`)
  return found as Element as Type
}

/** Changes a text only if it differs, so that selections and screen readers are not disturbed. */
export function setText(target: Element, ...parts: readonly Child[]): void {
  const text = parts.map((part) => (typeof part === 'string' ? part : part.textContent)).join('')
  if (target.textContent !== text) target.replaceChildren(...parts)
}
