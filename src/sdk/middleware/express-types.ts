// biome-ignore lint/suspicious/noTsIgnore: not every app has these types
/** @ts-ignore In apps without the types of Express, these are `any`. */
export type { Request as ExpressRequest, Response as ExpressResponse } from 'express'
