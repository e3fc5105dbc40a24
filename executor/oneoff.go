package executor

import (
	"context"
	"errors"
	"path/filepath"
	"time"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/executor/agent"
	"github.com/perigee-sched/perigee/executor/execserver"
	"github.com/perigee-sched/perigee/executor/volume"
)

// commandTimeout is how long a one-off task waits for its command. The scheduler gives up after 20 s.
const commandTimeout = 30 * time.Second

// oneOffVolume returns the volume that the task was started for with a purpose, or nil.
func (t *task) oneOffVolume(purpose api.OneOff) *api.AttachedVolume {
	for _, v := range t.definition.Volumes {
		if v.OneOff == purpose {
			return &v
		}
	}
	return nil
}

// verifyVolume is all that a task does before a volume is destroyed. It starts no process.
func (t *task) verifyVolume(v api.AttachedVolume) outcome {
	if err := volume.CheckErasable(filepath.Join(t.containerSandbox(), api.VolumeDir(v.Name)), v); err != nil {
		return outcome{state: agent.Failed, message: err.Error()}
	}
	return outcome{state: agent.Finished, message: "the disk has no other data than volume " + v.ID}
}

// serveOneCommand takes the place of the main process for `perigee volume exec`. It ends with the session, so the
// volume is released even if the client or its scheduler disappears.
func (t *task) serveOneCommand(ctx context.Context) outcome {
	sibling := t.command(t.logs)
	for _, v := range t.volumes {
		if v.OneOff == api.OneOffExec {
			sibling.Dir = v.path
		}
	}
	defer t.serveExec(sibling)()
	began, ended := t.execs.FirstSession()
	t.report(agent.Running, api.Report{Phase: api.PhaseRun}, "")
	for timeout := time.After(commandTimeout); ; {
		select {
		case <-began:
			began, timeout = nil, nil
		case <-ended:
			if err := t.execs.FirstError(); errors.Is(err, execserver.ErrConnectionLost) {
				return outcome{state: agent.Failed, message: err.Error()}
			}
			return outcome{state: agent.Finished, message: "the command has ended"}
		case <-timeout:
			return outcome{state: agent.Finished, message: "no client sent a command"}
		case <-ctx.Done():
			return t.errorOutcome(ctx, context.Cause(ctx))
		}
	}
}
