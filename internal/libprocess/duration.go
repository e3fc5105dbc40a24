package libprocess

import (
	"fmt"
	"strconv"
	"strings"
	"time"
)

// units are the suffixes of Mesos's durations (stout's duration.hpp).
var units = []struct {
	suffix string
	unit   time.Duration
}{
	{"weeks", 7 * 24 * time.Hour}, {"days", 24 * time.Hour}, {"hrs", time.Hour}, {"mins", time.Minute},
	{"secs", time.Second}, {"ms", time.Millisecond}, {"us", time.Microsecond}, {"ns", time.Nanosecond},
}

// ParseDuration parses durations such as "20secs" or "1.5hrs".
func ParseDuration(s string) (time.Duration, error) {
	for _, u := range units {
		number, ok := strings.CutSuffix(s, u.suffix)
		if !ok {
			continue
		}
		n, err := strconv.ParseFloat(number, 64)
		d := n * float64(u.unit)
		if err != nil || !(d >= 0 && d < 1<<62) {
			break
		}
		return time.Duration(d), nil
	}
	return 0, fmt.Errorf("%q is not a duration such as 20secs", s)
}
