package migrate

import (
	"slices"
	"strings"

	"github.com/perigee-sched/perigee/api"
)

// Put sets an entry of a map that may be nil. Specs have no empty maps.
func Put[V any](m *map[string]V, key string, value V) {
	if *m == nil {
		*m = map[string]V{}
	}
	(*m)[key] = value
}

// specs returns the job's spec, and those of its workflow's tasks.
func (j *Job) specs() []*api.Spec {
	all := []*api.Spec{j.Spec}
	for _, task := range j.Spec.TaskNames() {
		if part := j.Spec.Part(task); part != nil {
			all = append(all, part)
		}
	}
	return all
}

// Accepts reports whether one field of an incomplete spec, such as volumes[0].path, is valid for a service.
func Accepts(s api.Spec, field string) bool {
	s.Kind = api.KindService
	return !slices.ContainsFunc(s.Validate(), func(p api.ProblemField) bool {
		return strings.HasSuffix(p.Location, field)
	})
}

// LiteralArgs escapes words for args or entrypoint, since Mesos and Docker expand nothing in them.
func LiteralArgs(words ...string) (args []string) {
	for _, word := range words {
		if strings.Contains(word, "$(") || strings.Contains(word, "$$") {
			word = strings.ReplaceAll(word, "$", "$$")
		}
		args = append(args, word)
	}
	return args
}

// RootVolumeDetail is the note for a volume of the agent's root directory, which is left out.
const RootVolumeDetail = "the agent's `/` cannot be mounted: add the directories that the job needs to `volumes`, " +
	"or run it without an image"
