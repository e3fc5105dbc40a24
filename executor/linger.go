package executor

import (
	"cmp"
	"context"
	"log"
	"sync"
	"time"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/executor/agent"
	"github.com/perigee-sched/perigee/executor/cachedir"
	"github.com/perigee-sched/perigee/executor/execserver"
	"github.com/perigee-sched/perigee/executor/process"
	"github.com/perigee-sched/perigee/internal/retry"
)

// Short tasks spend most of their time waiting for a container. So after such a task, the executor waits
// for another one of the same deploy, for as long as the scheduler has configured.

// shared is the state that all tasks of an executor share.
type shared struct {
	createdAt   time.Time            // start of the executor
	idleTimer   *time.Timer          // releases memory after idleReleaseDelay
	execs       *execserver.Server   // runs the commands of `perigee exec`
	pinErr      error                // why this program is not at pinnedProgram
	spare       *process.Thread      // has an unused overlay for the next run; may be nil
	initProgram string               // pinnedProgram for children in any namespace
	container   *containerSetup      // for tasks in a container image
	limit       *process.MemoryLimit // nil if the container has no memory cgroup
	termination *process.Termination // see overruleIfTerminated

	sharedAccounts *accountNamespace // nil until a task has needed it

	maxFree int64 // the most bytes that the sandbox's disk had available at the end of a task
	pex     sharedPEXRoot

	programCheck sync.Once // calls removeDamagedProgram

	background sync.WaitGroup  // see inBackground
	isExiting  context.Context // done when the executor has run its last task
}

func newShared(isExiting context.Context) *shared {
	return &shared{
		createdAt: time.Now(),
		idleTimer: newReleaseTimer(releaseMemory),
		isExiting: isExiting,
		container: new(containerSetup),
	}
}

// inBackground runs f beside the executor's tasks. The executor waits for it before it exits.
func (s *shared) inBackground(what string, f func(isExiting context.Context) error) {
	s.background.Go(func() {
		if err := f(s.isExiting); err != nil {
			log.Printf("%s: %v", what, err)
		}
	})
}

// wantsToLinger reports whether the executor should wait for another task. Agents measure a sandbox as a whole for a
// disk limit, and remove no files of a running executor.
func (t *task) wantsToLinger() bool {
	return t.definition.Linger > 0 && t.definition.Spec.Needs().Disk == 0 && time.Since(t.createdAt) < t.lifetime()
}

// dockerLifetime bounds the age of a run's /etc/hosts and /etc/resolv.conf. Docker copies the agent's when it creates a
// container, so the executor cannot see them change.
const dockerLifetime = time.Minute

// lifetime returns for how long the executor accepts tasks.
func (t *task) lifetime() time.Duration {
	if t.config.InDocker && t.definition.Spec.Isolation != api.IsolationShared {
		return min(t.config.Lifetime, dockerLifetime)
	}
	return t.config.Lifetime
}

// rejectUnfitContainer ends a task before it starts if the container of an earlier task differs from a new one, and
// reports whether it did. The scheduler then uses a new container.
func (t *task) rejectUnfitContainer() bool {
	err := cmp.Or(t.container.err, t.container.nameFiles.CheckUnchanged())
	if err == nil && t.limit != nil {
		err = t.limit.Check(t.memory)
	}
	if err != nil {
		t.reportStatus(agent.Status{State: agent.Failed, Reason: agent.ReasonResize, Message: err.Error()},
			api.Report{Phase: api.PhaseEnd})
	}
	return err != nil
}

// mayLinger reports whether the ended task has left the container fit for another.
func (t *task) mayLinger() bool {
	shares := t.definition.Image == nil || t.definition.Spec.Isolation == api.IsolationShared
	return t.wantsToLinger() && (t.hasLayer || shares && !t.hasDisplacedFiles()) && !t.leavesMemory() &&
		!t.leavesNetworkState() && !t.isDiskFillingUp()
}

// isDiskFillingUp reports whether the sandbox's disk has lost half of its free space since an earlier task. Mesos's
// garbage collection cannot delete the files of finished runs until their executor exits.
func (t *task) isDiskFillingUp() bool {
	free := cachedir.Available(t.containerSandbox())
	t.maxFree = max(t.maxFree, free)
	return free < t.maxFree/2
}

// isLingering reports whether the last update announced that the executor waits for another task.
func (t *task) isLingering() bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.lingers
}

// exitAfter makes loop return once wait has passed and the agent has acknowledged all updates. A new task cancels it.
func (x *Executor) exitAfter(wait time.Duration) {
	x.cancelExit()
	timeout := x.config.Agent.RecoveryTimeout + ackTimeout
	if x.gotShutdown {
		timeout = shutdownAckTimeout
	}
	ctx, cancel := context.WithTimeout(context.Background(), wait+timeout)
	result := make(chan error, 1)
	x.exitReady, x.cancelExit = result, cancel
	go func() {
		retry.Sleep(ctx, wait)
		result <- x.session.WaitAcked(ctx)
	}()
}

// allAcked reports whether the agent has acknowledged all updates.
func (x *Executor) allAcked() bool {
	ctx, cancel := context.WithCancel(context.Background())
	cancel()
	return x.session.WaitAcked(ctx) == nil
}
