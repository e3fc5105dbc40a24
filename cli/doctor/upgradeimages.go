package doctor

import (
	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/config"
)

// imageConflicts are the conflicts of jobs in images. The API does not show an image's own settings.
var imageConflicts = []conflict{
	{"in an image, only the program gets the stop signal, and rename cannot leave a VOLUME",
		anyProgram((*api.Spec).NeedsImages)},
	{"the program is PID 1, so it must reap orphans (or set init: true), and its workers end with it",
		anyProgram(func(s *api.Spec) bool { return s.Image != "" && s.Command == "" && !s.Init })},
	{"an image without WORKDIR may start in / instead of the sandbox (which is workdir: .)",
		anyProgram(func(s *api.Spec) bool { return s.Image != "" && s.Command == "" && s.Workdir == "" })},
	{"on the agent, files other than logs are in a directory of Mesos's sandbox, named after the task",
		anyProgram(func(s *api.Spec) bool {
			return s.Image != "" && (s.Kind == api.KindService || s.Isolation == api.IsolationFresh)
		})},
	{"/tmp is part of the image, unless the job has files or outputs in the sandbox's tmp (also unlike in 102349f9)",
		anyProgram(func(s *api.Spec) bool { return s.Image != "" && s.Needs().Disk == 0 && !s.ReadOnlyRoot })},
}

// anyProgram extends a condition to the tasks of a workflow.
func anyProgram(matches func(*api.Spec) bool) func(*api.Spec, *config.Server) bool {
	return func(s *api.Spec, _ *config.Server) bool {
		for _, program := range s.Programs() {
			if matches(program) {
				return true
			}
		}
		return false
	}
}
