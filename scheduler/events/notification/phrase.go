package notification

import (
	"fmt"
	"strings"

	"github.com/perigee-sched/perigee/internal/english"
	"github.com/perigee-sched/perigee/scheduler/record"
)

// phrase is the wording for an event type: title follows a job's name, and singular and plural follow a count.
type phrase struct{ title, singular, plural string }

// phrases has the types of events that people usually subscribe to.
var phrases = map[string]phrase{
	"deploy.failed": {"deploy {n} failed", "deploy failed", "deploys failed"},
	"deploy.rolled_back": {"deploy {n} failed and was rolled back", "deploy failed and was rolled back",
		"deploys failed and were rolled back"},
	"deploy.paused":        {"deploy {n} is paused", "deploy is paused", "deploys are paused"},
	"deploy.succeeded":     {"deploy {n} succeeded", "deploy succeeded", "deploys succeeded"},
	"webhook.test":         {"", "test", "tests"}, // the event's reason identifies it as a test
	"run.succeeded":        {"run succeeded", "run succeeded", "runs succeeded"},
	"run.failed":           {"run failed", "run failed", "runs failed"},
	"run.cancelled":        {"run was cancelled", "run was cancelled", "runs were cancelled"},
	"run.skipped":          {"run was skipped", "run was skipped", "runs were skipped"},
	"run.late":             {"run is late", "run is late", "runs are late"},
	"job.failing":          {"keeps failing", "service keeps failing", "services keep failing"},
	"job.recovered":        {"has recovered", "service has recovered", "services have recovered"},
	"repository.failed":    {"a commit cannot be deployed", "commit cannot be deployed", "commits cannot be deployed"},
	"repository.recovered": {"is deployed again", "repository is deployed again", "repositories are deployed again"},
	"job.quarantined":      {"is quarantined", "job is quarantined", "jobs are quarantined"},
	"job.released":         {"is released from quarantine", "job is released", "jobs are released"},
	"attention.raised":     {"needs attention", "problem needs attention", "problems need attention"},
	"attention.resolved":   {"resolved", "problem is resolved", "problems are resolved"},
	"run.missed":           {"run was missed", "run was missed", "runs were missed"},
}

// phraseOf returns the phrase for an event type, or one built from the type's name.
func phraseOf(typ string) phrase {
	if p, ok := phrases[typ]; ok {
		return p
	}
	words := strings.NewReplacer(".", " ", "_", " ").Replace(typ)
	return phrase{words, "event " + typ, "events " + typ}
}

func (p phrase) titleFor(e *record.Event) string {
	return strings.ReplaceAll(p.title, "{n}", fmt.Sprint(e.Deploy))
}

func (p phrase) forCount(n int) string {
	return english.Agree(n, p.singular, p.plural)
}
