package health

import (
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/api"
)

// Errors of checks without consequences are reported when they change, at a limited rate.
func TestEvaluator_ReportsErrorsDuringStartup(t *testing.T) {
	t.Parallel()
	for _, test := range []struct {
		name      string
		responses func(second int) string // "" means success
		want      string
	}{
		{"quick starts tell nothing", func(s int) string {
			if s > 2 {
				return ""
			}
			return "refused"
		}, ""},
		{"duplicates are reported once", func(int) string { return "503" }, "3s 503"},
		{"a change is reported, but not immediately after the last", func(s int) string {
			if s < 5 {
				return "refused"
			}
			return "503"
		}, "3s refused; 13s 503"},
		{"constant changes are reported with backoff", func(s int) string { return fmt.Sprint("up ", s) },
			"3s up 3; 13s up 13; 33s up 33; 73s up 73; 153s up 153; 313s up 313; 613s up 613; 913s up 913"},
		{"successes that are not enough yet", func(s int) string {
			if s%2 == 1 || s > 20 {
				return "503"
			}
			return ""
		}, "3s 503; 14s ; 34s 503"},
	} {
		t.Run(test.name, func(t *testing.T) {
			t.Parallel()
			j := NewEvaluator(api.Health{Startup: api.Duration(time.Hour), Failures: 10_000}, 2)
			var reported []string
			for s := 1; s <= 1000; s++ {
				r := Result{}
				if problem := test.responses(s); problem != "" {
					r.Err = errors.New(problem)
				}
				if v := j.Observe(time.Duration(s)*time.Second, r); v.ReportCheck {
					reported = append(reported, fmt.Sprintf("%ds %s", s, v.CheckError))
				}
			}
			require.Equal(t, test.want, strings.Join(reported, "; "))
		})
	}
}

func TestExcerpt_IsOneLineOfBoundedLength(t *testing.T) {
	t.Parallel()
	require.Equal(t, `{ "status": "down" }`, excerpt("{\r\n  \"status\":\t\"down\"\n}\n", 100))
	require.Equal(t, "ERROR down", excerpt("\x1b[1;31mERROR\x1b[0m down", 100))
	require.Equal(t, "ü ü…", excerpt("ü\x1b\x00ü\xffü", 3))
}
