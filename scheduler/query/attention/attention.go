// Package attention finds what needs attention: the problems of jobs, repositories, deploy groups and the cluster, and
// their impact. Jobs in the API, the summary, metrics and notifications all report its results.
//
// It reads the engine's view, and writes nothing. It also owns the Facts about each job, such as its task counts and
// its state, which are cached until the job changes. Its callers hide what a user may not see, and package problemscan
// turns changes into events.
package attention

import (
	"slices"
	"strings"
	"time"

	"github.com/perigee-sched/perigee/api"
	plaintext "github.com/perigee-sched/perigee/api/plain"
	"github.com/perigee-sched/perigee/scheduler/auth/identity"
	"github.com/perigee-sched/perigee/scheduler/core/admit"
	"github.com/perigee-sched/perigee/scheduler/discovery/directory"
	"github.com/perigee-sched/perigee/scheduler/engine"
	"github.com/perigee-sched/perigee/scheduler/record"
)

// Finder finds the problems in a view. It is safe for concurrent use.
type Finder struct {
	Specs *directory.Specs
	// Policy decides the Unix users of jobs.
	Policy admit.Policy
	// Issuer is nil without workload identity.
	Issuer *identity.Issuer
	// MarathonProblem returns why Marathon's API does not list a job as its labels ask, or "". It may be nil.
	MarathonProblem func(job string) string
	// Exposures returns what this scheduler's configuration leaves open to the network. It may be nil.
	Exposures func(*engine.View) []api.Attention
}

// maxMessage limits the message about a problem, in bytes.
const maxMessage = 600

// Message joins the parts that are not empty into one line.
func Message(parts ...string) string {
	parts = slices.DeleteFunc(parts, func(s string) bool { return s == "" })
	return plaintext.OneLine(strings.Join(parts, ": "), maxMessage)
}

func millis(ms int64) time.Time { return time.UnixMilli(ms).UTC() }

func second(s int64) *time.Time { return record.OptionalTime(s * 1000) }
