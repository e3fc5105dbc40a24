package daemon

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"time"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/config"
	"github.com/perigee-sched/perigee/internal/english"
	"github.com/perigee-sched/perigee/internal/libprocess"
	"github.com/perigee-sched/perigee/internal/retry"
	"github.com/perigee-sched/perigee/scheduler/core"
	"github.com/perigee-sched/perigee/scheduler/engine"
	"github.com/perigee-sched/perigee/scheduler/mesos"
	"github.com/perigee-sched/perigee/scheduler/store/history"
)

// A directory without a journal is either a first start, or a disk that is not mounted. The history and Mesos can tell.

// SecondClusterError means that the journal of an existing cluster is missing.
type SecondClusterError struct {
	Dir      string
	Evidence string // who knows the cluster
	// HasNewJournal means that Mesos responded only after a journal had been created in Dir.
	HasNewJournal bool
}

// Problem says what is wrong.
func (e *SecondClusterError) Problem() string {
	if e.HasNewJournal {
		return fmt.Sprintf("the journal in %s is new, but this cluster is not: %s", e.Dir, e.Evidence)
	}
	return fmt.Sprintf("there is no journal in %s, but this cluster has had one: %s", e.Dir, e.Evidence)
}

// Advice names the choices.
func (e *SecondClusterError) Advice() string {
	advice := "put the journal back (is its disk mounted, and journal.url right?), " +
		"or restore a backup with `perigee state restore`; " +
		"or start a new cluster with `perigee scheduler --new-cluster`, which leaves the old tasks running"
	if e.HasNewJournal {
		return "move the new journal away, and " + advice
	}
	return advice
}

func (e *SecondClusterError) Error() string { return e.Problem() + ". What to do: " + e.Advice() }

const (
	// firstStartTimeout is how long a first start waits for the history, and for Mesos. Mesos is asked again later.
	firstStartTimeout = 3 * time.Second
	// namesakeTimeout limits that later check. A restarted master learns of frameworks only as their agents return.
	namesakeTimeout  = time.Minute
	namesakeInterval = time.Second
)

// CheckFirstStart returns a *SecondClusterError if a scheduler must not create a journal in the configured directory.
// isCertain is false if Mesos could not tell. It changes nothing.
func CheckFirstStart(ctx context.Context, c *config.Server) (isCertain bool, err error) {
	if incarnation := LastInHistory(ctx, c).Incarnation; incarnation != "" {
		return true, &SecondClusterError{
			Dir: c.Journal.Dir(), Evidence: "the history has the events of its incarnation " + incarnation,
		}
	}
	mesosCtx, cancel := context.WithTimeout(ctx, firstStartTimeout)
	defer cancel()
	evidence, err := askMesosForCluster(mesosCtx, c)
	if evidence != "" {
		return true, &SecondClusterError{Dir: c.Journal.Dir(), Evidence: evidence}
	}
	return err == nil, nil
}

// LastInHistory returns the last entry in the configured history, or the zero value if that is unknown.
func LastInHistory(ctx context.Context, c *config.Server) api.SeenEntry {
	address := c.HistoryURL()
	if address == config.NoHistory {
		return api.SeenEntry{}
	}
	ctx, cancel := context.WithTimeout(ctx, firstStartTimeout)
	defer cancel()
	return history.PeekLast(ctx, address, c.Cluster)
}

var errAgentsRecovering = errors.New("the master is waiting for agents to return")

// askMesosForCluster describes the framework of this cluster that Mesos has. It returns "" and no error only if there
// certainly is none.
func askMesosForCluster(ctx context.Context, c *config.Server) (evidence string, err error) {
	o, err := MesosOptions(c)
	if err != nil {
		return "", err
	}
	o.Logger = slog.New(slog.DiscardHandler)
	found, isComplete, err := mesos.New(o).FindNamesake(ctx)
	switch {
	case found != nil:
		return fmt.Sprintf("Mesos has the framework %s with the name %q and the role %s, and runs %s for it",
			found.ID, c.Mesos.FrameworkName, c.Mesos.Role, english.Count(found.LiveTasks, "task")), nil
	case err == nil && !isComplete:
		return "", errAgentsRecovering
	}
	return "", err
}

// refuseSecondCluster comes before a journal is created in a directory.
func (p *process) refuseSecondCluster(ctx context.Context) error {
	if p.storage.ZooKeeper != nil || p.Abandon != nil {
		return nil
	}
	exists := p.storage.HasDirectoryJournal()
	if p.NewCluster {
		if exists {
			p.Log.Warn("continuing the existing cluster despite --new-cluster; remove the flag from the service's " +
				"unit, because it turns a missing journal into a new cluster")
		}
		return nil
	}
	if exists {
		p.mayBeSecond.Store(true) // an earlier start may have ended before Mesos responded
		return nil
	}
	isCertain, err := CheckFirstStart(ctx, p.Config)
	p.mayBeSecond.Store(!isCertain)
	return err
}

// isUnconfirmed reports whether a state is that of a first start which Mesos has not confirmed as the first.
func (p *process) isUnconfirmed(v *engine.View) bool {
	c := v.Cluster()
	return p.mayBeSecond.Load() && c.GetFrameworkId() == "" && len(c.GetRestores()) == 0
}

// checkHistorySuccessor implements history.Options.CheckSuccessor.
func (p *process) checkHistorySuccessor() error {
	if p.isUnconfirmed(p.engine.View()) {
		return errors.New("the history belongs to an earlier journal, and Mesos may still run its cluster")
	}
	return nil
}

// guardRegistration keeps an unconfirmed cluster from registering beside the first. Its error ends the scheduler.
func (p *process) guardRegistration(deliver engine.Deliver) engine.Deliver {
	isConnecting := func(in core.Input) bool { _, ok := in.(core.Connecting); return ok }
	return func(ctx context.Context, events ...core.Input) error {
		if p.mayBeSecond.Load() && slices.ContainsFunc(events, isConnecting) {
			if err := p.confirmFirstCluster(ctx); err != nil {
				return err
			}
		}
		return deliver(ctx, events...)
	}
}

func (p *process) confirmFirstCluster(ctx context.Context) error {
	v, err := p.engine.Await(ctx, func(v *engine.View) bool { return v.Loaded })
	if err != nil || !p.isUnconfirmed(v) {
		return err
	}
	checkCtx, cancel := context.WithTimeout(ctx, namesakeTimeout)
	defer cancel()
	for {
		evidence, err := askMesosForCluster(checkCtx, p.Config)
		if evidence != "" {
			return &SecondClusterError{Dir: p.Config.Journal.Dir(), Evidence: evidence, HasNewJournal: true}
		}
		if err == nil {
			return nil
		}
		_, isRejected := errors.AsType[*libprocess.Rejection](err)
		if isRejected || retry.Sleep(checkCtx, namesakeInterval) != nil {
			p.Log.Warn("cannot check whether Mesos knows this cluster already; registering it as new", "error", err)
			return ctx.Err()
		}
	}
}
