package executor

import (
	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/executor/execserver"
)

// serveFiles serves the sandbox browser until CloseFiles, if the task has an overlay. The agent is outside the
// task's mount namespace, and so sees only the files that the task has written.
func (t *task) serveFiles() {
	if t.artifactReport != nil && t.artifactReport.Method == api.ArtifactsOverlay {
		t.execs.OpenFiles(execserver.Sandbox{
			Key: t.definition.ExecKey, Trust: &t.trust, Root: t.root, Path: t.sandbox(),
		})
	}
}
