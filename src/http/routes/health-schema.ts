import { Type } from 'typebox'

export const LiveBody = Type.Object({ live: Type.Boolean() })

export const ReadyQuery = Type.Object(
  { verbose: Type.Optional(Type.String()) },
  { additionalProperties: false },
)

export const ReadyBody = Type.Object({
  ready: Type.Boolean(),
  checks: Type.Optional(
    Type.Array(Type.Object({ name: Type.String(), passed: Type.Boolean(), detail: Type.String() })),
  ),
})
