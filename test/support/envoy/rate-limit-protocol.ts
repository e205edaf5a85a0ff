import protobuf from 'protobufjs'

/** The messages of Envoy's rate limit protocol, written down again, for another implementation. */
const { root } = protobuf.parse(
  `syntax = "proto3";
  message Entry { string key = 1; string value = 2; }
  message Override { uint32 requests_per_unit = 1; Unit unit = 2; UInt32Value unit_multiplier = 3; }
  message UInt32Value { uint32 value = 1; }
  message UInt64Value { uint64 value = 1; }
  message Descriptor {
    repeated Entry entries = 1;
    Override limit = 2;
    UInt64Value hits_addend = 3;
    bool is_negative_hits = 4;
  }
  message RateLimitRequest {
    string domain = 1;
    repeated Descriptor descriptors = 2;
    uint32 hits_addend = 3;
  }
  enum Unit { UNKNOWN = 0; SECOND = 1; MINUTE = 2; HOUR = 3; DAY = 4; MONTH = 5; YEAR = 6; WEEK = 7; }
  enum Code { NO_CODE = 0; OK = 1; OVER_LIMIT = 2; }
  message RateLimit {
    uint32 requests_per_unit = 1;
    Unit unit = 2;
    string name = 3;
    UInt32Value unit_multiplier = 4;
  }
  message Duration { int64 seconds = 1; int32 nanos = 2; }
  message DescriptorStatus {
    Code code = 1;
    RateLimit current_limit = 2;
    uint32 limit_remaining = 3;
    Duration duration_until_reset = 4;
  }
  message HeaderValue { string key = 1; string value = 2; }
  message ListValue { repeated Value values = 1; }
  message Value {
    oneof kind {
      int32 null_value = 1;
      double number_value = 2;
      string string_value = 3;
      bool bool_value = 4;
      Struct struct_value = 5;
      ListValue list_value = 6;
    }
  }
  message Struct { map<string, Value> fields = 1; }
  message RateLimitResponse {
    Code overall_code = 1;
    repeated DescriptorStatus statuses = 2;
    repeated HeaderValue response_headers_to_add = 3;
    Struct dynamic_metadata = 6;
  }
  message HealthCheckRequest { string service = 1; }
  enum ServingStatus { NO_STATUS = 0; SERVING = 1; NOT_SERVING = 2; SERVICE_UNKNOWN = 3; }
  message HealthCheckResponse { ServingStatus status = 1; }`,
)

type MessageName =
  'RateLimitRequest' | 'RateLimitResponse' | 'HealthCheckRequest' | 'HealthCheckResponse'

/** Encodes a message from its JSON form. */
export function encodeMessage(name: MessageName, message: object): Buffer {
  const type = root.lookupType(name)
  return Buffer.from(type.encode(type.fromObject(message)).finish())
}

/** Decodes a message to its JSON form. 64-bit numbers become numbers. */
export function decodeMessage(name: MessageName, bytes: Uint8Array): Record<string, unknown> {
  const type = root.lookupType(name)
  return type.toObject(type.decode(bytes), { enums: String, longs: Number })
}
