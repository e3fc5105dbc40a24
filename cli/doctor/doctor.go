// Package doctor checks everything that a scheduler needs and advises how to fix problems. It covers the
// configuration, files, ZooKeeper, Mesos, and the abilities of agents.
//
// It uses the scheduler's own code to see what the scheduler would, and leaves behind only an empty image in the
// mirror. The variable checks lists all checks. Each has its own file.
package doctor

import (
	"context"
	"fmt"
	"io"
	"log/slog"
	"net/http"
	"time"

	"github.com/perigee-sched/perigee/config"
	"github.com/perigee-sched/perigee/scheduler/mesos"
	"github.com/perigee-sched/perigee/scheduler/store/lease"
)

// Status is the result of a check.
type Status string

const (
	OK      Status = "ok"
	Warning Status = "warning" // the scheduler works, but not as well as it should
	Failed  Status = "failed"  // the scheduler or its tasks cannot start
)

// Finding is the result for one thing that was checked.
type Finding struct {
	Check   string `json:"check"`
	Status  Status `json:"status"`
	Message string `json:"message"`
	Advice  string `json:"advice,omitempty"` // what to do
}

func passed(format string, args ...any) Finding {
	return Finding{Status: OK, Message: fmt.Sprintf(format, args...)}
}

func warning(advice, format string, args ...any) Finding {
	return Finding{Status: Warning, Message: fmt.Sprintf(format, args...), Advice: advice}
}

func failed(advice, format string, args ...any) Finding {
	return Finding{Status: Failed, Message: fmt.Sprintf(format, args...), Advice: advice}
}

// Options are the options of Run.
type Options struct {
	Config *config.Server
	// Warnings from loading the configuration.
	Warnings []string
	// Agents runs a small task on each agent.
	Agents bool
	// Timeout is how long to wait for these tasks. The default is 30 s.
	Timeout time.Duration
	// Probe, if not nil, runs jobs through the scheduler to try what agents can do.
	Probe *ProbeOptions
	// FindToken returns the user's token for a running scheduler, or "". May be nil.
	FindToken func(ctx context.Context, url string, transport http.RoundTripper) string
	// Report is called for each finding as soon as there is one.
	Report func(Finding)
}

// checks lists the checks in order. Each may use the results of earlier ones.
var checks = []struct {
	name string
	run  func(*doctor, context.Context) []Finding
}{
	{"settings", (*doctor).checkSettings},
	{"executor", (*doctor).checkExecutor},
	{"certificate", (*doctor).checkCertificate},
	{"api", (*doctor).checkAPI},
	{"public url", (*doctor).checkPublicURL},
	{"journal", (*doctor).checkJournal},
	{"exposure", (*doctor).checkExposure},
	{"schedulers", (*doctor).checkSchedulers},
	{"quarantine", (*doctor).checkQuarantines},
	{"artifacts", (*doctor).checkArtifacts},
	{"sources", (*doctor).checkSources},
	{"history", (*doctor).checkHistory},
	{"sign-in", (*doctor).checkSignIn},
	{"mirror", (*doctor).checkMirror},
	{"registries", (*doctor).checkLogins},
	{"outputs", (*doctor).checkOutputs},
	{"vault", (*doctor).checkVault},
	{"secrets", (*doctor).checkSecrets},
	{"identity", (*doctor).checkIdentity},
	{"signatures", (*doctor).checkSignatureKeys},
	{"git", (*doctor).checkRepositories},
	{"users", (*doctor).checkUsers},
	{"mail", (*doctor).checkMail},
	{"firehose", (*doctor).checkFirehose},
	{"announce", (*doctor).checkServerSets},
	{"marathon", (*doctor).checkMarathon},
	{"mesos", (*doctor).checkMasters},
	{"clock", (*doctor).checkClock},
	{"framework", (*doctor).checkFramework},
	{"calls", (*doctor).checkCalls},
	{"roles", (*doctor).checkRoles},
	{"agents", (*doctor).checkAgents},
	{"images", (*doctor).checkImages},
	{"versions", (*doctor).checkAgentVersions},
	{probeCheck, (*doctor).checkProbes},
}

// doctor has the results so far.
type doctor struct {
	Options
	log     *slog.Logger
	closers []io.Closer

	failedChecks []string

	arch             string               // architecture of the executor
	sum              string               // SHA-256 of the executor
	schedulerRunning bool                 // whether a scheduler runs here
	token            string               // for that scheduler; may be empty
	url              string               // at which this machine may use tokens
	publicURL        string               // at which others reach the API
	members          []lease.Member       // live schedulers
	records          *journalRecords      // see readJournal
	reachedMasters   []mesos.Master       // masters that responded
	driver           *mesos.Driver        // nil without a reachable master
	mesosOptions     mesos.Options        // of the driver
	leader           string               // the leading master
	user             string               // user of executors
	visited          []mesos.ProbeResult  // nil if agents were not checked
	support          []mesos.ImageSupport // of the active agents
}

// Run runs all checks.
func Run(ctx context.Context, o Options) {
	if o.Timeout == 0 {
		o.Timeout = 30 * time.Second
	}
	d := &doctor{Options: o, log: slog.New(slog.DiscardHandler)}
	defer func() {
		for _, c := range d.closers {
			_ = c.Close() // closed only to release resources
		}
	}()
	for _, c := range checks {
		found := c.run(d, ctx)
		if ctx.Err() != nil {
			return // the findings are incomplete
		}
		if worstStatus(found) == Failed {
			d.failedChecks = append(d.failedChecks, c.name)
		}
		for _, f := range found {
			f.Check = c.name
			o.Report(f)
		}
	}
}
