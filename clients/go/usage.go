package weir

import (
	"context"
	"encoding/json"
	"slices"
	"time"
)

// A LimitUsage is what a key has used of one limit. It describes the whole key, also in a split.
type LimitUsage struct {
	Rule string
	// Rate is as in the rules file, such as 5/s or 1000/month. For a concurrency limit: 10 at once.
	Rate string
	// Limit is the burst of a bucket, or the count of another limit.
	Limit int64
	// Used includes an admitted check. It exceeds Limit after a penalty or a downgrade.
	Used      int64
	Remaining int64
	// Renews is when the period ends, or else when all used tokens are back. It is in UTC.
	Renews time.Time
	// Assumed is true if the limit follows a billing day, and the request had none. Renews may then be wrong.
	Assumed bool
	// Granted is the extra tokens of grants for the running period. Limit includes them.
	Granted int64
	// Previous has a zero End unless the limit follows a calendar, such as 1000/month, and the period is known.
	Previous EndedPeriod
}

// An EndedPeriod is the period before the running one.
type EndedPeriod struct {
	Used int64
	// Start and End are in UTC. The period includes its start, but not its end.
	Start time.Time
	End   time.Time
}

// A UsageQuestion asks what keys of one rule have used.
type UsageQuestion struct {
	Rule string
	// Keys has up to 1,000 elements.
	Keys []UsageKey
	// Descriptors and Limits are as in a [Check]. They apply to all keys.
	Descriptors map[string]string
	Limits      []Limit
	// IncludeBlocked also shows what blocked keys have used, under the limits that they have without the block.
	IncludeBlocked bool
}

// A UsageKey is a key of a [UsageQuestion]. Its own values have precedence over those for all keys.
type UsageKey struct {
	Key         string
	Descriptors map[string]string
	Limits      []Limit
}

// A KeyUsage is what one key has used of each limit.
type KeyUsage struct {
	Key string
	// Tier is the tier whose limits are shown, if the key has one.
	Tier string
	// Usage is empty if the key is unlimited, or blocked and read without IncludeBlocked.
	// It is nil if no node with its counts has answered.
	Usage []LimitUsage
	// Consistency is exact, bounded, degraded or partitioned.
	Consistency string
}

// Usage returns what keys have used of each limit, in their order. It changes nothing.
// [Options.OnFailure] does not apply: if the limiter fails, the error is a [*Failure].
func (c *Client) Usage(ctx context.Context, question UsageQuestion) ([]KeyUsage, error) {
	keys := make([]requestBody, len(question.Keys))
	for index, one := range question.Keys {
		keys[index] = requestBody{Key: validKey(one.Key), Descriptors: one.Descriptors, Limits: one.Limits}
	}
	body := requestBody{Rule: question.Rule, Keys: &keys, Descriptors: question.Descriptors, Limits: question.Limits}
	body.IncludeBlocked = question.IncludeBlocked
	reply, err := c.send(ctx, call{path: usagePath, body: body, repeatable: true})
	if reply.Failure != nil {
		return nil, reply.Failure
	}
	// The node knows only the hash of a long key.
	for index := range reply.keys {
		reply.keys[index].Key = question.Keys[index].Key
	}
	return reply.keys, err
}

func parseKeys(text []byte, count int) (_ reply, ok bool) {
	var body struct{ Keys []KeyUsage }
	if json.Unmarshal(text, &body) != nil || body.Keys == nil || len(body.Keys) != count {
		return reply{}, false
	}
	for _, one := range body.Keys {
		if one.Consistency == "" || !isValidUsage(one.Usage) {
			return reply{}, false
		}
	}
	return reply{keys: body.Keys}, true
}

// isValidUsage finds elements that no node has sent, which would read as "0 used".
func isValidUsage(usage []LimitUsage) bool {
	return !slices.ContainsFunc(usage, func(one LimitUsage) bool { return one.Renews.IsZero() })
}
