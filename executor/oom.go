package executor

import (
	"context"
	"log"
	"strings"
	"sync"

	"github.com/perigee-sched/perigee/executor/agent"
	"github.com/perigee-sched/perigee/executor/process"
	"github.com/perigee-sched/perigee/internal/memcg"
)

// errOutOfMemory is why a task is stopped after an OOM event.
var errOutOfMemory = &abortError{message: "ran out of memory; killed by the kernel's OOM killer",
	reason: agent.ReasonMemory}

// runLimited runs the task's processes under its memory limit. As in Mesos, the first OOM event fails the whole task,
// whichever process the kernel kills.
func (t *task) runLimited(ctx context.Context) outcome {
	oom, err := t.limitMemory()
	if err != nil {
		return t.errorOutcome(ctx, err)
	}
	if oom == nil {
		return t.runProcesses(ctx)
	}
	ctx, fail := context.WithCancelCause(ctx)
	defer fail(nil)
	var wg sync.WaitGroup
	defer wg.Wait()
	defer oom.Close()
	wg.Go(func() {
		if oom.Wait() {
			fail(errOutOfMemory)
		}
	})
	o := t.runProcesses(ctx)
	o.message = strings.Replace(o.message, process.OOMHint, "", 1) // no need to guess
	if oom.Fired() && o.state != agent.Killed {
		o.state, o.message, o.reason, o.selfExited = agent.Failed, errOutOfMemory.message, agent.ReasonMemory, false
	}
	return o
}

// limitMemory sets the task's memory limit, and listens for OOM events. It returns nil if the executor cannot see them.
func (t *task) limitMemory() (*memcg.OOMListener, error) {
	if t.limit == nil {
		return nil, nil
	}
	if err := t.limit.Set(t.memory); err != nil {
		return nil, err
	}
	oom, err := t.limit.ListenOOM()
	if err != nil {
		log.Print(err) // the limit still applies
	}
	return oom, nil
}

// adjustLimit recomputes the memory limit after a guest's container is launched, because the Mesos processes of that
// container also count against the task's memory.
func (t *task) adjustLimit() {
	if t.limit == nil {
		return
	}
	if err := t.limit.Set(t.memory); err != nil {
		log.Print(err) // the previous limit still applies
	}
}

// maxLeftover is how many bytes a task may leave in use. They come out of the executor's allowance, not out of the next
// task's memory. The kernel's counters lag behind by up to 256 KiB per CPU.
const maxLeftover = 8 << 20

// leavesMemory reports whether the task has left files in a tmpfs, which would count against the next task's limit.
func (t *task) leavesMemory() bool {
	if t.limit == nil {
		return false
	}
	used, err := t.limit.Leftover()
	return err != nil || used > maxLeftover
}
