package weir

import (
	"fmt"
	"math"
	"regexp"
	"strconv"
	"strings"
	"time"
)

const (
	minuteSeconds = 60
	hourSeconds   = 3600
	daySeconds    = 86400
	// A debt can end later than any date.
	datedSecondsMax = 100 * 366 * daySeconds
	// An answer that arrives this late still names midnight, and not 00:01.
	answerDelayMax = 2 * time.Second
)

var quotaParameters = regexp.MustCompile(`^;q=([1-9]\d*);w=([1-9]\d{0,14})`)

var periodUnits = []struct {
	name    string
	seconds int64
}{
	{"day", daySeconds}, {"hour", hourSeconds}, {"minute", minuteSeconds},
}

func retrySeconds(answer Answer) int64 {
	return max(1, int64(math.Ceil(answer.RetryAfter.Seconds())))
}

// denialText says to a limited client why its request is denied, in the words of a node.
func denialText(answer Answer, policy string, now time.Time) string {
	seconds := retrySeconds(answer)
	cause, undatedMax := "is used up", int64(minuteSeconds)
	switch answer.Reason {
	case "blocked":
		// A block without an end asks for a retry in an hour.
		cause, undatedMax = "allows no request", hourSeconds
	case "partition_share", "partition_closed":
		// The client may have tokens left. The service cannot hand them out while its nodes are split.
		return fmt.Sprintf("The service cannot admit more requests under the limit %q at the moment: retry in %d s.", policy, seconds)
	}
	if seconds <= undatedMax || seconds > datedSecondsMax {
		return fmt.Sprintf("The limit %q %s: retry in %d s.", policy, cause, seconds)
	}
	// The format drops the seconds, so this rounds up.
	end := now.Add(answer.RetryAfter - answerDelayMax + time.Minute - time.Nanosecond).UTC()
	limit := limitWords(policy, answer.Header.Get("RateLimit-Policy"))
	return fmt.Sprintf("The limit %s %s until %s UTC.", limit, cause, end.Format("2006-01-02 15:04"))
}

func limitWords(policy, policies string) string {
	name := strconv.Quote(policy)
	_, parameters, _ := strings.Cut(policies, name)
	quota := quotaParameters.FindStringSubmatch(parameters)
	if quota == nil || strings.Contains(parameters, name) {
		return name
	}
	count := quota[1]
	for at := len(count) - 3; at > 0; at -= 3 {
		count = count[:at] + "," + count[at:]
	}
	// The pattern admits only numbers that fit.
	seconds, _ := strconv.ParseInt(quota[2], 10, 64)
	// A longer window may be a calendar's: a month has that of 31 days, and a day can have 25 hours.
	if seconds > daySeconds {
		return "of " + count
	}
	return fmt.Sprintf("of %s per %s", count, periodWords(seconds))
}

func periodWords(seconds int64) string {
	for _, unit := range periodUnits {
		if seconds == unit.seconds {
			return unit.name
		}
		if seconds%unit.seconds == 0 {
			return fmt.Sprintf("%d %ss", seconds/unit.seconds, unit.name)
		}
	}
	if seconds == 1 {
		return "second"
	}
	return fmt.Sprintf("%d seconds", seconds)
}
