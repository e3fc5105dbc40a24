package cli

import (
	"fmt"
	"strings"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/internal/english"
)

// firehoseProblem describes how long delivery has been failing and how many events were lost. It returns "" if the
// firehose is healthy.
func firehoseProblem(o *output, f *api.Firehose) string {
	if f == nil {
		return ""
	}
	var problems []string
	if f.FailingSince != nil {
		problems = append(problems, fmt.Sprintf("has sent no events for %s: %s", o.since(f.FailingSince), f.Error))
	}
	if f.Refused > 0 {
		problems = append(problems, english.Plural(f.Refused, "event was", "events were")+" rejected as too large")
	}
	if f.Expired > 0 {
		problems = append(problems,
			"the events of "+english.Plural(f.Expired, "journal entry", "journal entries")+" are lost")
	}
	if len(problems) == 0 {
		return ""
	}
	return "firehose: " + strings.Join(problems, "; ")
}
