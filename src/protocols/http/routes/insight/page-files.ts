/** The files of the live page by their names, each with its text and the encoding of that. */
export type PageFiles = Readonly<Record<string, readonly [string, 'utf8' | 'base64']>>

/**
 * scripts/bundle.mjs replaces this module by one with the built page. As a module, the page also
 * travels in the bundle of an application.
 */
export const PAGE_FILES: PageFiles = {}
