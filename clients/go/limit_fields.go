package weir

import (
	"math"
	"net/http"
	"strconv"
	"strings"
)

// legacyRemaining is the value of X-RateLimit-Remaining, or the largest number if there is none.
func legacyRemaining(header http.Header) int64 {
	if text := header.Get("X-Ratelimit-Remaining"); text != "" {
		if remaining, err := strconv.ParseInt(text, 10, 64); err == nil {
			return remaining
		}
	}
	return math.MaxInt64
}

func addLimitFields(header http.Header, r *http.Request, answer Answer) {
	isOuterTighter := answer.Allowed && legacyRemaining(header) < legacyRemaining(answer.Header)
	for name, values := range answer.Header {
		if isOuterTighter && strings.HasPrefix(name, "X-Ratelimit") {
			continue
		}
		// The fields of the drafts are lists, with the items of all limits of the request.
		if earlier := header.Get(name); earlier != "" && strings.HasPrefix(name, "Ratelimit") {
			values = []string{earlier + ", " + strings.Join(values, ", ")}
		}
		header[name] = values
		exposeField(header, r, name)
	}
}
